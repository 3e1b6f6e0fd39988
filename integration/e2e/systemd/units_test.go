//go:build e2e

package systemd_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// TestMachine starts Muster as its package does, on machines that share nothing but a
// network.
func TestMachine(t *testing.T) {
	site := machines.New(t)
	first, second := site.Boot(t, "first", "10.0.0.1"), site.Boot(t, "second", "10.0.0.2")
	for _, step := range []struct {
		at           *machines.Machine
		script, want string
	}{
		{first, "systemctl start muster && muster members", "first "},
		{second, "hostname; ls /var/lib", "second\ncontainerd\n"},
		{second, "systemctl is-active muster || true", "inactive"},
		{first, "pkill -KILL -f '^/usr/bin/muster start' && sleep 3 && muster health", "serving"},
		// A host that is renamed keeps its server, its node and their pods.
		{first, "hostname renamed && systemctl restart muster && muster members | grep '^first ' && hostname first && " + nodes, "\nnode/first\n"},
		{first, "systemctl stop muster; pgrep -c -f '^/usr/bin/muster start' || true", "0\n"},
	} {
		if out, err := step.at.Run(t.Context(), "", step.script); err != nil || !strings.Contains(out, step.want) {
			t.Errorf("%s: %s: %v\n%s", step.at.Name, step.script, err, out)
		}
	}
	// A machine that was off for a year.
	first.ExpireNode(t, first)
	if out, err := first.Run(t.Context(), "", "systemctl start muster && "+nodes); err != nil || out != "node/first\n" {
		t.Errorf("with an expired certificate: %v\n%s", err, out)
	}
	// Another network, as a laptop finds it.
	if out, err := first.Run(t.Context(), "", elsewhere); err != nil {
		t.Errorf("with another address: %v\n%s", err, out)
	}
}

// ending are pods that write down in which order they end. The second one waits for a second.
const ending = `apiVersion: v1
kind: Pod
metadata: {name: vital, namespace: kube-system, labels: {ends: noted}}
spec:
  priorityClassName: system-cluster-critical
  volumes: [{name: out, hostPath: {path: /var/lib/out, type: DirectoryOrCreate}}]
  containers:
  - {name: c, image: busybox, imagePullPolicy: Never, volumeMounts: [{name: out, mountPath: /out}],
     command: [sh, -c, "trap 'echo vital >>/out/ends; exit' TERM; while :; do sleep 0.1; done"]}
---
apiVersion: v1
kind: Pod
metadata: {name: web, labels: {ends: noted}}
spec:
  volumes: [{name: out, hostPath: {path: /var/lib/out, type: DirectoryOrCreate}}]
  containers:
  - {name: c, image: busybox, imagePullPolicy: Never, volumeMounts: [{name: out, mountPath: /out}],
     lifecycle: {preStop: {exec: {command: [sh, -c, "echo hook >>/out/ends"]}}},
     command: [sh, -c, "trap 'sleep 1; echo web >>/out/ends; exit' TERM; while :; do sleep 0.1; done"]}
`

// TestPodsEndWithTheMachine ends pods in time and by priority when the machine goes down, and
// only then. They begin anew with it.
func TestPodsEndWithTheMachine(t *testing.T) {
	one := machines.New(t).Boot(t, "one", "10.0.0.1")
	const tasks = "; ctr --namespace muster tasks ls | awk 'NR > 1 {print $3}'"
	for _, step := range []struct{ script, want string }{
		{"systemctl start muster && muster image load " + harness.Root() + "/build/images/busybox.tar", ""},
		{"export KUBECONFIG=/var/lib/muster/server/kubeconfig\nkubectl apply -f - <<'END'\n" + ending + "END\nkubectl wait --for condition=Ready pod -A -l ends=noted --timeout=60s", "pod/web condition met"},
		{"touch /run/stopping; systemctl stop muster" + tasks, "STOPPED"},
		{"tr '\\n' ' ' </var/lib/out/ends", "hook web vital "},
		{"rm /run/stopping; systemctl start muster; timeout 60 bash -c 'until ctr --namespace muster tasks ls | grep RUNNING; do sleep 0.2; done'", "RUNNING"},
		{"systemctl stop muster" + tasks, "RUNNING"},
	} {
		if out, err := one.Run(t.Context(), "", step.script); err != nil || !strings.Contains(out, step.want) {
			t.Fatalf("%s: %v\n%s", step.script, err, out)
		}
	}
}

const nodes = "kubectl --kubeconfig /var/lib/muster/server/kubeconfig get nodes -o name"

// elsewhere gives the machine another address, and waits until pods find the API there.
const elsewhere = `ip addr del 10.0.0.1/24 dev eth0 && ip addr add 10.0.0.7/24 dev eth0 && ip route add default via 10.0.0.254
for _ in {1..40}; do
	sleep 0.5
	at=$(kubectl --kubeconfig /var/lib/muster/server/kubeconfig get endpoints kubernetes -o jsonpath={.subsets[*].addresses[*].ip})
	[ "$at" != 10.0.0.7 ] || exit 0
done
muster members
exit 1`
