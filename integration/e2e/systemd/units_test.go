//go:build e2e

// Package systemd_test runs Muster under the package's systemd units.
package systemd_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

var loadBusybox = "muster image load " + harness.Root() + "/build/images/busybox.tar"

// TestMachine takes one machine through what happens to it over the years.
func TestMachine(t *testing.T) {
	t.Parallel()
	m := machines.New(t).Boot(t, "first", "10.0.0.1")
	m.Must(t, "systemctl enable --now muster; muster member; "+loadBusybox, "first ")
	m.Apply(t, terminating)
	m.Wait(t, containers, "2 RUNNING")

	t.Run("systemd restarts a killed service", func(t *testing.T) {
		m.Must(t, "systemctl kill --kill-whom=main --signal=KILL muster")
		m.Wait(t, "systemctl show --property=NRestarts,ActiveState muster; muster health", "NRestarts=1", "ActiveState=active", "serving")
	})
	t.Run("pods outlive the service", func(t *testing.T) {
		m.Must(t, "systemctl stop muster; test ! -e /var/lib/out/log; "+containers, "2 RUNNING")
	})
	t.Run("a renamed host with an expired certificate keeps its identity", func(t *testing.T) {
		m.ExpireNode(t, m)
		m.Must(t, "hostname renamed; systemctl start muster; muster member", "\nfirst ")
		if nodes := m.Must(t, machines.Admin+"kubectl get nodes -o name"); nodes != "node/first\n" {
			t.Errorf("nodes: %s", nodes)
		}
	})
	t.Run("damaged keys are replaced", func(t *testing.T) {
		m.Must(t, "systemctl stop muster; truncate -s 0 /var/lib/muster/*/pki/node.key /var/lib/muster/*/pki/server.crt; systemctl start muster; muster certificate")
	})
	t.Run("a shutdown terminates pods by priority", func(t *testing.T) {
		m.Wait(t, machines.Admin+"kubectl exec web -- true; kubectl -n kube-system exec vital -- true")
		m.Shutdown(t)
		m.PowerOn(t)
		m.Must(t, "xargs </var/lib/out/log", "hook web vital\n")
		m.Wait(t, containers, "2 RUNNING")
	})
	t.Run("pods start again after a power cut", func(t *testing.T) {
		m.Crash(t)
		m.PowerOn(t)
		m.Wait(t, containers, "2 RUNNING")
	})
	t.Run("the API follows a changed address", func(t *testing.T) {
		m.Must(t, "ip addr del 10.0.0.1/24 dev eth0; ip addr add 10.0.0.7/24 dev eth0; ip route add default via 10.0.0.254")
		m.Wait(t, machines.Admin+"kubectl get endpoints kubernetes", "10.0.0.7:")
	})
	t.Run("doctor reports a stopped upgrader", func(t *testing.T) {
		m.Must(t, "systemctl stop muster-upgrade; muster doctor || true; systemctl start muster-upgrade", "an upgrade would wait")
	})
	t.Run("a revoked node rejoins with a new token", func(t *testing.T) {
		m.Must(t, "muster node revoke first", "is also a server")
		m.Wait(t, "! muster health", "certificate was revoked")
		m.Must(t, "systemctl restart muster; muster member", "\nfirst ") // The node never registers, and the start still completes.
		m.Wait(t, "! muster doctor", "certificate was revoked")
		m.Must(t, m.JoinScript(t)+"systemctl restart muster")
		m.Wait(t, "muster health", "registered and ready")
	})
}

// containers counts the containers in each state.
const containers = "ctr --namespace muster tasks ls | awk 'NR > 1 {print $3}' | sort | uniq -c"

// terminating are pods that log the order in which they terminate. The pod with the lower
// priority is slower, so it comes first only if the agent waits for it.
const terminating = `apiVersion: v1
kind: Pod
metadata: {name: vital, namespace: kube-system}
spec:
  priorityClassName: system-cluster-critical
  volumes: [{name: out, hostPath: {path: /var/lib/out, type: DirectoryOrCreate}}]
  containers:
  - {name: c, image: "busybox:latest", volumeMounts: [{name: out, mountPath: /out}],
     command: [sh, -c, "trap 'echo vital >>/out/log; exit' TERM; sleep 1d & wait"]}
---
apiVersion: v1
kind: Pod
metadata: {name: web}
spec:
  volumes: [{name: out, hostPath: {path: /var/lib/out, type: DirectoryOrCreate}}]
  containers:
  - {name: c, image: "busybox:latest", volumeMounts: [{name: out, mountPath: /out}],
     lifecycle: {preStop: {exec: {command: [sh, -c, "echo hook >>/out/log"]}}},
     command: [sh, -c, "trap 'sleep 1; echo web >>/out/log; exit' TERM; sleep 1d & wait"]}`
