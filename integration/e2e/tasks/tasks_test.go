//go:build e2e

// Package tasks_test performs tasks of docs/operate.md that no console of the manual shows.
package tasks_test

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/integration/framework/harness"
)

const patience = 2 * time.Minute

type cluster struct{ *harness.Cluster }

// start runs a cluster with one node, and a manifest on it.
func start(t *testing.T, name string, servers int, manifest string) cluster {
	t.Helper()
	if err := harness.RequireRoot(); err != nil {
		t.Fatal(err)
	}
	c := cluster{harness.ForTest(t, name, filepath.Join(t.TempDir(), "c"), servers, 1)}
	image := filepath.Join(harness.Root(), "build", "images", "busybox.tar")
	run(t, harness.Muster(), "image", "load", image, "--kubeconfig", c.Kubeconfig())
	eventually(t, func() error { // The namespace may not have its service account yet.
		_, err := c.Kubectl(t.Context(), harness.OwnKubectl(), manifest, "apply", "-f", "-")
		return err
	})
	return c
}

func run(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := harness.Output(t.Context(), program, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func eventually(t *testing.T, f func() error) {
	t.Helper()
	if err := harness.Eventually(t.Context(), patience, f); err != nil {
		t.Fatal(err)
	}
}

func has(text string, wanted ...string) error {
	var errs []error
	for _, want := range wanted {
		if !strings.Contains(text, want) {
			errs = append(errs, fmt.Errorf("%q is missing in\n%.3000s", want, text))
		}
	}
	return errors.Join(errs...)
}

// talkative has pods that tell their secrets wherever they can.
const talkative = `
apiVersion: v1
kind: Secret
metadata: {name: keys}
stringData: {KEY: planted-secret}
---
apiVersion: v1
kind: Pod
metadata: {name: talkative}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - {name: missing, image: busybox, command: [/planted-command]}
  - name: hook
    image: busybox
    command: [sleep, "3600"]
    envFrom: [secretRef: {name: keys}]
    lifecycle: {postStart: {exec: {command: [sh, -c, 'echo $KEY planted-hook; exit 1']}}}
  - name: probe
    image: busybox
    command: [sh, -c, 'echo $KEY; exec sleep 3600']
    env: [{name: KEY, value: planted-value}]
    readinessProbe: {periodSeconds: 1, timeoutSeconds: 20, exec: {command: [sh, -c, 'echo $KEY; exit 1']}}
  - {name: ends, image: busybox, command: [sh, -c, 'echo planted-words >/dev/termination-log; exit 3']}
`

// dump returns all that an archive holds, once that has what is wanted.
func (c cluster) dump(t *testing.T, wanted ...string) (all string) {
	t.Helper()
	eventually(t, func() error {
		file := filepath.Join(t.TempDir(), "dump.tar.gz")
		run(t, harness.Muster(), "support", "dump", file, "--kubeconfig", c.Kubeconfig(), "--data-dir", t.TempDir())
		all = run(t, "tar", "-xzOf", file)
		return has(all, wanted...)
	})
	return all
}

func TestSupportDump(t *testing.T) {
	t.Parallel()
	c := start(t, "dump", 3, talkative)
	eventually(t, func() error {
		told, err := c.Kubectl(t.Context(), harness.OwnKubectl(), "", "get", "events,pods", "-o", "jsonpath={..message}")
		return errors.Join(err, has(told, "planted-command", "planted-value", "planted-words", "PostStartHook failed"))
	})
	all := c.dump(t, "server server1, version", "server server2, version", "server server3, version", "node node1, version",
		"default/talkative: ", `msg="postStart hook failed"`, "pod=default/talkative", "scheduler_pending_pods", "kubelet_running_pods")
	for line := range strings.Lines(all) {
		if strings.Contains(line, "planted") || strings.Contains(line, "PRIVATE KEY") {
			t.Errorf("a secret is in the dump: %s", line)
		}
	}

	for _, server := range []string{"server1", "server2"} {
		if _, err := c.Dev(t.Context(), "kill", server); err != nil {
			t.Fatal(err)
		}
	}
	c.dump(t, "No server leads", "server server1: ", "server server3, version", "node node1, version", `"name":"talkative"`)
}

const keeper = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: db}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - {name: main, image: busybox, command: [sleep, "3600"], volumeMounts: [{name: data, mountPath: /data}]}
  volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
`

// A backup leaves the pod by the output of a command, and comes back by the input of one.
func TestDataIsBackedUpByExec(t *testing.T) {
	t.Parallel()
	c := start(t, "exec", 1, keeper)
	shell := func(script string) string {
		t.Helper()
		return run(t, "sh", "-ec", `cd "$1"; export KUBECONFIG="$2"; `+script, harness.OwnKubectl(), c.Dir, c.Kubeconfig())
	}
	shell(`"$0" wait --for=condition=Ready pod/db --timeout=2m`)
	before := shell(`"$0" exec db -- sh -c 'head -c 1000000 /dev/urandom >/data/table; sha256sum /data/table'`)
	shell(`"$0" exec db -- tar c -C /data . >data.tar; "$0" exec db -- rm /data/table; "$0" exec -i db -- tar x -C /data <data.tar; rm data.tar`)
	if after := shell(`"$0" exec db -- sha256sum /data/table`); after != before {
		t.Errorf("restored %s, saved %s", after, before)
	}
}
