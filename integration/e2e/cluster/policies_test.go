//go:build e2e

package cluster_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/internal/testing/poll"
)

// guarded has whoami with a probe on every node, and a client that the example lets in
// beside one that it does not.
const guarded = `
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: whoami}
spec:
  selector: {matchLabels: {app: whoami}}
  template:
    metadata: {labels: {app: whoami}}
    spec:
      containers:
      - {name: c, image: jwilder/whoami, readinessProbe: {httpGet: {port: 8000}, periodSeconds: 1, failureThreshold: 1}}
---
apiVersion: v1
kind: Service
metadata: {name: whoami}
spec: {selector: {app: whoami}, ports: [{port: 80, targetPort: 8000}]}
---
apiVersion: v1
kind: Pod
metadata: {name: friend, labels: {access: whoami}}
spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: busybox, command: [sleep, "3600"]}]}
---
apiVersion: v1
kind: Pod
metadata: {name: stranger}
spec: {terminationGracePeriodSeconds: 0, containers: [{name: c, image: busybox, command: [sleep, "3600"]}]}
`

// prisoner tries the Service first of all, which a policy for its label forbids.
const prisoner = `
apiVersion: v1
kind: Pod
metadata: {name: prisoner-%d, labels: {prisoner: "true", access: whoami}}
spec:
  restartPolicy: Never
  containers: [{name: c, image: busybox, command: [sh, -c, "timeout 2 wget -qO- http://%s && exit 1 || exit 0"]}]
`

const prison = `
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: prison}
spec: {podSelector: {matchLabels: {prisoner: "true"}}, policyTypes: [Egress]}
`

func TestNetworkPolicies(t *testing.T) {
	t.Parallel()
	kubectl(t, "create", "namespace", "guarded")
	t.Cleanup(func() { deleteNamespace(t, "guarded") })
	in := func(manifest string, args ...string) string {
		t.Helper()
		return cluster.PipeToKubectl(t, manifest, append([]string{"-n", "guarded"}, args...)...)
	}
	in(guarded, "apply", "-f", "-")
	in("", "rollout", "status", "daemonset/whoami")
	in("", "wait", "--for=condition=Ready", "pod/friend", "pod/stranger")
	addresses := strings.Fields(in("", "get", "pods", "-l", "app=whoami", "-o", "jsonpath={.items[*].status.podIP}"))
	if len(addresses) != 2 {
		t.Fatalf("whoami is at %v, want a pod on each node", addresses)
	}
	asks := func(client, address string) error {
		_, err := cluster.Kubectl(t.Context(), harness.OwnKubectl(), "", "-n", "guarded", "exec", client, "--", "timeout", "2", "wget", "-qO-", "http://"+address)
		return err
	}
	reaches := func(client, address string) {
		t.Helper()
		poll.NoError(t, func() error { return asks(client, address) })
	}
	for _, a := range addresses {
		reaches("stranger", a+":8000")
	}
	warned := in("", "apply", "-f", filepath.Join(harness.Root(), "deploy", "examples", "network-policy"))
	if strings.Contains(warned, "does not act") {
		t.Errorf("policies have an effect, and yet: %s", warned)
	}
	for _, a := range addresses {
		poll.NoError(t, func() error {
			if asks("stranger", a+":8000") == nil {
				return fmt.Errorf("%s answers a stranger", a)
			}
			return nil
		})
		reaches("friend", a+":8000")
	}
	reaches("friend", "whoami")
	// Who looks at the pod is told.
	poll.NoError(t, func() error {
		if events := in("", "get", "events", "--field-selector", "reason=NetworkPolicy"); !strings.Contains(events, "default-deny") {
			return fmt.Errorf("no event tells of refused connections: %s", events)
		}
		return nil
	})
	// The nodes' own probes go on.
	in("", "wait", "--for=jsonpath={.status.numberReady}=2", "daemonset/whoami")
	// A pod that begins right after a policy was made never gets out.
	var pods strings.Builder
	for i := range 6 {
		pods.WriteString("---" + fmt.Sprintf(prisoner, i, addresses[i%2]+":8000"))
	}
	in(prison+pods.String(), "apply", "-f", "-")
	in("", "wait", "--for=jsonpath={.status.phase}=Succeeded", "pod", "-l", "prisoner")
}
