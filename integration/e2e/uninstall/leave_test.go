//go:build e2e

package uninstall_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/machines"
)

// budget has the pods of startPods move one after the other.
const budget = `
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: web}
spec: {minAvailable: 1, selector: {matchLabels: {app: web}}}
`

// daemon runs on each node, and ends with it.
const daemon = `
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: daemon}
spec:
  selector: {matchLabels: {app: daemon}}
  template:
    metadata: {labels: {app: daemon}}
    spec: {containers: [{name: c, image: jwilder/whoami}]}
`

// TestLeave has a machine leave a cluster that lives on, and join it again.
func TestLeave(t *testing.T) {
	site := machines.New(t)
	first, second := site.Boot(t, "first", "10.0.0.1"), site.Boot(t, "second", "10.0.0.2")
	run(t, second, others)
	before := print(t, second)
	run(t, first, "systemctl start muster")
	fails(t, first, "muster leave --yes", "only member that votes", "muster uninstall")
	join := func() {
		t.Helper()
		token := strings.TrimSpace(run(t, first, "muster token create 2>/dev/null"))
		run(t, second, "echo 'join: "+token+"' >/etc/muster/muster.yaml; systemctl enable --now muster")
		run(t, first, "kubectl --kubeconfig /var/lib/muster/server/kubeconfig wait --for=condition=Ready node/second --timeout=30s")
	}
	join()

	if err := os.WriteFile(filepath.Join(first.Dir, "home", "budget.yaml"), []byte(budget), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, first, "export KUBECONFIG=/var/lib/muster/server/kubeconfig; kubectl apply -f ~/budget.yaml; kubectl cordon first; kubectl label node second node-role.kubernetes.io/web=")
	startPods(t, first) // on the second
	if err := os.WriteFile(filepath.Join(first.Dir, "home", "daemon.yaml"), []byte(daemon), 0o600); err != nil {
		t.Fatal(err)
	}
	run(t, first, "export KUBECONFIG=/var/lib/muster/server/kubeconfig; kubectl apply -f ~/daemon.yaml; kubectl rollout status daemonset/daemon --timeout=60s")
	plan := run(t, second, "muster leave --dry-run")
	says(t, plan, "start on other nodes: default/web-", "No other node takes pods now", "Server second does not vote", "delete Node second")
	fails(t, second, "muster leave --yes --timeout 3s", "pods are still on node second", "disruption budget", "kubectl uncordon second")

	run(t, first, "kubectl --kubeconfig /var/lib/muster/server/kubeconfig uncordon first")
	if log := run(t, second, "muster leave --yes"); strings.Contains(log, "default/daemon-") {
		t.Errorf("the pod of a DaemonSet was moved:\n%s", log)
	} else {
		says(t, log, "has ended here", "Done.")
	}
	same(t, before, print(t, second))
	left := run(t, first, "export KUBECONFIG=/var/lib/muster/server/kubeconfig; muster members; kubectl get nodes; kubectl rollout status deployment/web --timeout=30s")
	if strings.Contains(left, "second") {
		t.Errorf("the cluster still knows the machine:\n%s", left)
	}
	join()
}
