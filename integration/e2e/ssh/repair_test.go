//go:build long

package ssh_test

import (
	"fmt"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/text/shell"
)

// store is a Deployment with one volume. It prefers a node, so that it can run on any other.
const store = `apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: %[1]s}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: %[1]s}
spec:
  strategy: {type: Recreate}
  selector: {matchLabels: {app: %[1]s}}
  template:
    metadata: {labels: {app: %[1]s}}
    spec:
      terminationGracePeriodSeconds: 1
      tolerations: [{key: team, operator: Exists}]
      affinity: {nodeAffinity: {preferredDuringSchedulingIgnoredDuringExecution: [
        {weight: 100, preference: {matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [%[2]s]}]}}]}}
      containers: [{name: c, image: "busybox:latest", imagePullPolicy: IfNotPresent, command: [sleep, "3600"], volumeMounts: [{name: data, mountPath: /data}]}]
      volumes: [{name: data, persistentVolumeClaim: {claimName: %[1]s}}]
`

const (
	withBackups = ",backup-to=/var/backups/muster"
	// repeated creates three servers, and later repairs them.
	repeated = "init first" + withBackups + " second" + withBackups + " third" + withBackups
)

// deployStore creates a volume on a node, and writes the volume's name into it.
func (l *lab) deployStore(t *testing.T, name, node string, annotations ...string) {
	t.Helper()
	l.laptop.Must(t, "printf %s "+shell.Quote(fmt.Sprintf(store, name, node))+" | kubectl apply -f -")
	l.laptop.Wait(t, fmt.Sprintf("kubectl exec deploy/%[1]s -- sh -c 'echo %[1]s >/data/row; sync'", name))
	l.laptop.Must(t, "kubectl get pods -o wide -l app="+name, " "+node+" ")
	for _, annotation := range annotations {
		l.laptop.Must(t, "kubectl annotate --overwrite pv $(kubectl get pvc "+name+" -o 'jsonpath={.spec.volumeName}') muster.io/"+annotation)
	}
}

func (l *lab) checkStores(t *testing.T, node string, names ...string) {
	t.Helper()
	for _, name := range names {
		l.laptop.Wait(t, fmt.Sprintf("kubectl exec deploy/%[1]s -- grep -x %[1]s /data/row", name))
		l.laptop.Must(t, "kubectl get pods -o wide -l app="+name, node+" ")
	}
}

func (l *lab) loadBusybox(t *testing.T) {
	t.Helper()
	l.laptop.Must(t, "muster image load "+harness.Root()+"/build/images/busybox.tar")
}

// reinstall replaces a machine with a blank one at the same address. The laptop keeps the former host key.
func (l *lab) reinstall(t *testing.T, m *machines.Machine) *machines.Machine {
	t.Helper()
	m.Crash(t)
	l.laptop.Must(t, "cp .ssh/known_hosts former_hosts")
	blank := l.bootAt(t, l.site, m.Name, m.Address)
	l.laptop.Must(t, "mv .ssh/known_hosts new_hosts; mv former_hosts .ssh/known_hosts")
	return blank
}

// acceptHostKey follows the advice for a changed host key.
func (l *lab) acceptHostKey(t *testing.T, m *machines.Machine) {
	t.Helper()
	l.laptop.Must(t, "ssh-keygen -R "+m.Address+"; tail -n 1 new_hosts >>.ssh/known_hosts")
}

// TestReplaceOnlyServer replaces the only machine, repairs and removes a node, and reuses the first name.
func TestReplaceOnlyServer(t *testing.T) {
	l := newLAN(t)
	first := l.boot(t, "first")
	second := l.boot(t, "second")
	first.Must(t, "echo '{apiVersion: audit.k8s.io/v1, kind: Policy, rules: [{level: None}]}' >/etc/audit.yaml")
	l.succeeds(t, "init first --set max-pods=42 --set audit-policy-file=/etc/audit.yaml --set audit-log-path=/var/log/audit.log --set terminated-pod-gc-threshold=77")
	first.Must(t, "! grep -E '^(advertise-address|terminated-pod)' /etc/muster/muster.yaml")
	l.laptop.Must(t, "kubectl get -n kube-system configmap muster-settings -o yaml", `"77"`)
	l.loadBusybox(t)
	l.deployStore(t, "plain", "first")
	l.laptop.Must(t, "kubectl label node first disk=ssd; kubectl taint node first team=a:PreferNoSchedule")

	l.removeFails(t, "first --yes", "only server", "muster machine replace")
	l.fails(t, "replace first second", "--yes")
	checkUnchanged(t, second)
	if err := l.run(t, "muster machine replace first second --yes", "second has replaced first"); err != nil { // It finds the release.
		t.Fatal(err)
	}
	l.checkReady(t, "second")
	l.checkVoters(t, 1)
	l.checkStores(t, "second", "plain")
	l.laptop.Must(t, "kubectl describe node second", "disk=ssd", "team=a:PreferNoSchedule")
	second.Must(t, "cat /etc/muster/muster.yaml /etc/audit.yaml", "max-pods: 42", "kind: Policy")
	first.Must(t, "! systemctl is-active muster && ! test -e /var/lib/muster/server")

	l.succeeds(t, "add first")
	first.Must(t, "systemctl stop muster-agent")
	first.ExpireNode(t, second)
	l.succeeds(t, "add first", "first: restarting")
	l.laptop.Must(t, "muster node revoke first")
	l.succeeds(t, "add first", "first: restarting")
	second.Must(t, "systemctl stop muster")
	l.succeeds(t, "init second first")
	l.checkReady(t, "first", "second")

	l.laptop.Must(t, "muster volume move plain --to first")
	first.Must(t, "systemctl stop ssh")
	l.removes(t, "first --yes", "lose no write", "was not uninstalled")
	l.checkStores(t, "second", "plain")
	first.Must(t, "systemctl start ssh")
	l.removes(t, "first --yes", "first: uninstalling")
	l.checkReady(t, "second")
}

// TestReinstalledMachine reinstalls the first machine of init, and repeats that command.
func TestReinstalledMachine(t *testing.T) {
	l := newLAN(t)
	first := l.boot(t, "first")
	l.boot(t, "second")
	l.boot(t, "third")
	l.succeeds(t, repeated)
	l.loadBusybox(t)
	l.deployStore(t, "mirrored", "first", "standby=true", "standby-interval=10s")
	l.deployStore(t, "saved", "first")
	l.laptop.Must(t, "kubectl label node first disk=ssd; muster backup key recovery.key")
	l.deployStore(t, "unsaved", "first", "backup=false")
	l.laptop.Wait(t, "muster backup now")
	l.laptop.Wait(t, "muster volume list | grep mirrored", "s old")

	first = l.reinstall(t, first)
	l.fails(t, repeated, "ssh-keygen -R")
	l.acceptHostKey(t, first)
	l.fails(t, repeated, "default/unsaved", "--accept-data-loss")
	checkUnchanged(t, first)
	l.interrupt(t, repeated+" --accept-data-loss", "first: joining", kill)
	l.succeeds(t, repeated+" --accept-data-loss", "from its newest backup", "from its standby")
	l.checkReady(t, "first", "second", "third")
	l.checkVoters(t, 3)
	l.checkStores(t, "first", "mirrored", "saved")
	l.laptop.Wait(t, "kubectl exec deploy/unsaved -- test ! -e /data/row")
	l.laptop.Must(t, "kubectl describe node first", "disk=ssd")
	l.laptop.Wait(t, "muster backup now")
}

// TestDeadServers replaces a dead server, removes another, and lets that server return.
func TestDeadServers(t *testing.T) {
	l := newLAN(t)
	l.boot(t, "first")
	second := l.boot(t, "second")
	third := l.boot(t, "third")
	l.succeeds(t, repeated)
	l.loadBusybox(t)
	l.deployStore(t, "other", "second")
	l.deployStore(t, "mirrored", "second", "standby=true", "standby-interval=10s")
	l.laptop.Must(t, "muster backup key recovery.key")
	l.laptop.Wait(t, "muster backup now")
	l.deployStore(t, "unsaved", "third", "backup=false")
	l.laptop.Wait(t, "muster volume list | grep mirrored", "s old")

	second.Crash(t)
	l.boot(t, "fourth")
	l.succeeds(t, "replace second fourth --yes", "from its newest backup")
	l.checkReady(t, "first", "third", "fourth")
	l.checkVoters(t, 3)
	l.checkStores(t, "fourth", "other", "mirrored")

	third.Crash(t)
	l.removeFails(t, "first --yes", "quorum")
	l.removeFails(t, "third --yes", "default/unsaved")
	l.removes(t, "third --yes --accept-data-loss", "powered off")
	l.laptop.Wait(t, "kubectl exec deploy/unsaved -- test ! -e /data/row")
	l.checkReady(t, "first", "fourth")
	third.PowerOn(t)
	l.laptop.Wait(t, "ssh third true")
	l.succeeds(t, "add third")
	l.checkReady(t, "first", "third", "fourth")
	l.checkVoters(t, 3)
	l.laptop.Wait(t, "kubectl get pv,pvc; test $(kubectl get pv --no-headers | wc -l) = 3")
}

func (l *lab) removes(t *testing.T, arguments string, want ...string) {
	t.Helper()
	if err := l.run(t, "setsid --wait muster machine remove "+arguments, want...); err != nil {
		t.Fatal(err)
	}
}

func (l *lab) removeFails(t *testing.T, arguments string, want ...string) {
	t.Helper()
	if err := l.run(t, "setsid --wait muster machine remove "+arguments, want...); err == nil {
		t.Fatal("the command succeeded")
	}
}
