//go:build long

package uninstall_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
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

const keeper = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: keeper}
spec:
  selector: {matchLabels: {app: keeper}}
  template:
    metadata: {labels: {app: keeper}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: c, image: jwilder/whoami, volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: data}}]
`

// TestLeave has a machine leave a cluster that lives on, and join it again.
func TestLeave(t *testing.T) {
	t.Parallel()
	site := machines.New(t)
	first, second := site.Boot(t, "first", "10.0.0.1"), site.Boot(t, "second", "10.0.0.2")
	second.Must(t, others)
	before := print(t, second)
	first.Must(t, "systemctl start muster")
	fails(t, first, "muster leave --yes", "is the only voter", "muster uninstall")
	join := func() {
		t.Helper()
		second.Must(t, first.JoinScript(t)+"systemctl enable --now muster")
		first.Wait(t, machines.Admin+"kubectl wait --for=condition=Ready node/second")
	}
	join()

	first.Apply(t, budget)
	first.Must(t, machines.Admin+"kubectl cordon first; kubectl label node second node-role.kubernetes.io/web=")
	startPods(t, first) // on the second
	first.Apply(t, daemon)
	first.Must(t, machines.Admin+"kubectl rollout status daemonset/daemon")
	second.Must(t, "muster leave --dry-run", "recreated on other nodes: default/web-", "No other node is schedulable now", "Server second does not vote", "delete Node second")
	fails(t, second, "muster leave --yes --timeout 3s", "pods are still on node second", "disruption budget", "kubectl uncordon second")

	first.Must(t, machines.Admin+"kubectl uncordon first")
	if log := second.Must(t, "muster leave --yes", " terminated\n", "Done."); strings.Contains(log, "default/daemon-") {
		t.Errorf("the pod of a DaemonSet was moved:\n%s", log)
	}
	same(t, before, print(t, second))
	left := first.Must(t, machines.Admin+"muster member; kubectl get nodes; kubectl rollout status deployment/web")
	if strings.Contains(left, "second") {
		t.Errorf("the cluster still knows the machine:\n%s", left)
	}
	join()

	first.Must(t, machines.Admin+"kubectl cordon first")
	first.Apply(t, keeper)
	first.Must(t, machines.Admin+"kubectl rollout status deployment/keeper; kubectl uncordon first")
	volume := strings.TrimSpace(first.Must(t, machines.Admin+"kubectl get pvc data -o 'jsonpath={.spec.volumeName}'"))
	file := "/var/lib/muster/agent/agent/volumes/" + volume + "/file"
	second.Must(t, "echo kept >"+file)
	second.Must(t, "muster leave --dry-run --move-volumes=false", "The cluster loses the volumes", "default/data")
	second.Must(t, "muster leave --yes", "move to other nodes first: default/data", "Done.")
	first.Must(t, machines.Admin+"kubectl rollout status deployment/keeper")
	first.Must(t, "cat "+file, "kept")
}

// TestPackageRemoval runs the package's scripts as a removal, a new installation and a purge do.
func TestPackageRemoval(t *testing.T) {
	t.Parallel()
	one := machines.New(t).Boot(t, "one", "10.0.0.1")
	one.Must(t, others)
	before := print(t, one)
	scripts := harness.Root() + "/deploy/package"
	one.Must(t, "systemctl enable --now muster")
	startPods(t, one)
	one.Must(t, scripts+"/preremove remove")
	for line := range print(t, one) {
		if !before[line] && !strings.HasPrefix(line, "/var/lib/muster") {
			t.Errorf("left when the package was removed: %s", line)
		}
	}
	one.Must(t, "systemctl enable --now muster")
	one.Wait(t, request)
	one.Must(t, scripts+"/preremove remove; "+scripts+"/postremove purge")
	same(t, before, print(t, one))
}
