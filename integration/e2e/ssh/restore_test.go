//go:build long

package ssh_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
	"github.com/musterhq/muster/internal/text/shell"
)

const (
	writeCredentials = `printf 'aws_access_key_id = operator\naws_secret_access_key = ` + providedSecret + `\n' >`
	fromBucket       = " --restore " + destination + s3Flags + " --key-file recovery.key --backup-s3-credentials-file s3"
)

// ledger has four volumes. Its pods select a label that an administrator gave the nodes.
const ledger = `apiVersion: apps/v1
kind: StatefulSet
metadata: {name: ledger}
spec:
  replicas: 4
  podManagementPolicy: Parallel
  selector: {matchLabels: {app: ledger}}
  template:
    metadata: {labels: {app: ledger}}
    spec:
      nodeSelector: {disk: ssd}
      terminationGracePeriodSeconds: 1
      containers:
      - {name: c, image: busybox, command: [sleep, "3600"], volumeMounts: [{name: data, mountPath: /data}]}
  volumeClaimTemplates:
  - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Mi}}}}
`

// deployLedger gives each volume its pod's name.
func (o *operator) deployLedger(t *testing.T) {
	t.Helper()
	o.laptop.Must(t, "muster image load "+harness.Root()+"/build/images/busybox.tar; kubectl label nodes --all disk=ssd")
	o.laptop.Must(t, "printf %s "+shell.Quote(ledger)+" | kubectl apply -f -")
	o.laptop.Wait(t, `for i in 0 1 2 3; do kubectl exec ledger-$i -- sh -c "echo row-$i >/data/row"; done`)
}

// checkLedger does not wait, because the restore has waited.
func (o *operator) checkLedger(t *testing.T) {
	t.Helper()
	o.laptop.Must(t, "for i in 0 1 2 3; do kubectl exec ledger-$i -- grep -x row-$i /data/row; done")
}

// checkForgotten checks that the machines have no file with the bucket's secret key, and nothing else of the restore.
func checkForgotten(t *testing.T, all ...*machines.Machine) {
	t.Helper()
	for _, m := range all {
		m.Must(t, "! grep -rl --devices=skip -e "+providedSecret+" -e muster.io/restoring /etc/muster /var/log /run/muster*"+
			" && ! ls -d /run/muster-restore /var/lib/muster/server/restored-from.* /var/lib/muster/server.* 2>/dev/null | grep .")
	}
}

// TestRestore fails and interrupts a restore onto machines with the old names, and then repeats it.
func TestRestore(t *testing.T) {
	const restore = "init third,name=first fourth,name=second,role=node" + fromBucket
	o := newOperator(t)
	old := o.rent(t, "first", "second")
	fresh := o.rent(t, "third", "fourth")
	o.succeeds(t, "init first second,role=node")
	o.deployLedger(t)
	o.types(t, "muster backup setup "+destination+s3Flags+" --key-file recovery.key")
	o.laptop.Must(t, "kubectl config rename-context muster shop; "+writeCredentials+"s3")

	o.fails(t, restore, "still responds", "--rehearsal")
	o.fails(t, restore+" --kubeconfig none", "still responds")
	o.fails(t, "init first"+fromBucket, "already a server")
	checkUnchanged(t, fresh...)
	for _, m := range old {
		m.Crash(t)
	}

	fresh[0].Must(t, "sed -i /s3.example.com/d /etc/hosts")
	o.fails(t, restore, "no cluster was created")
	fresh[0].Must(t, "! systemctl is-enabled muster && ! systemctl is-active muster && ! ls /var/lib/muster/server/*")
	o.providers.introduce(t, fresh[0])
	for _, progress := range []string{": restoring muster-", "second: joining", "waiting for P"} {
		o.interrupt(t, restore, progress, kill)
	}
	o.succeeds(t, restore, "keeps its data", "test restore succeeded")
	o.checkLedger(t)
	o.laptop.Must(t, "kubectl --context shop get pods -o wide", " first ", " second ")
	o.laptop.Must(t, "test $(kubectl config get-clusters | wc -l) = 2")
	checkForgotten(t, fresh...)
	o.laptop.Wait(t, "muster status")
	o.succeeds(t, restore, "keeps its data")
}

// TestRehearsal restores a copy from a directory on the laptop, while the original runs.
func TestRehearsal(t *testing.T) {
	o := newOperator(t)
	all := o.rent(t, "first", "second", "third")
	o.succeeds(t, "init first")
	o.deployLedger(t)
	o.types(t, "muster backup setup /srv/backups --key-file recovery.key --alerts https://alerts.example.com/hook")
	harness.MustRun(t, "cp", "-a", all[0].Path("/srv/backups"), o.laptop.Path("/root/backups"))

	o.laptop.Must(t, "mkdir alone; cp backups/*.age alone")
	o.fails(t, "init second --restore alone --key-file recovery.key --rehearsal", "lacks the data of PVC default/data-ledger-0")
	o.succeeds(t, "init second --restore backups --key-file recovery.key --rehearsal --dry-run", "disk=ssd")
	checkUnchanged(t, all[1])
	o.succeeds(t, "init second,name=first --restore backups --key-file recovery.key --rehearsal", `is now "muster-rehearsal"`)
	o.checkLedger(t)
	checkForgotten(t, all[1])
	o.laptop.Must(t, "muster backup >status; muster alerts list >>status; ! grep -e /srv/backups -e example.com status")
	o.laptop.Must(t, "kubectl --context muster get nodes -o wide", all[0].Address)

	o.succeeds(t, "init third,name=first --restore alone --key-file recovery.key --rehearsal --allow-missing-data", "do not start")
	o.laptop.Must(t, "kubectl get pods | tee pods; ! grep Running pods", "ledger-0")
}

// TestRestoreOfRelease restores a backup of v0.5.0, which has no settings, with a volume that no pod uses.
func TestRestoreOfRelease(t *testing.T) {
	commit := harness.ReleaseCommit("v0.5.0")
	o := newOperator(t)
	all := o.rent(t, "first", "second")
	all[0].Install(t, machines.ReleasedBinary(t, commit), machines.Release(t, commit))
	all[0].Must(t, writeCredentials+`/etc/muster/s3
printf '%s\n' 'backup-to: `+destination+`' 'backup-s3-endpoint: https://s3.example.com' 'backup-s3-credentials-file: /etc/muster/s3' >>/etc/muster/muster.yaml
systemctl start muster`)
	o.laptop.Must(t, "ssh first muster kubeconfig --output - | install -D /dev/stdin .kube/config; "+writeCredentials+"s3")
	o.laptop.Wait(t, "kubectl wait --for condition=Ready node/first")
	o.deployLedger(t)
	o.laptop.Must(t, "kubectl scale statefulset ledger --replicas 3; muster backup key recovery.key; muster backup now")
	all[0].Crash(t)

	o.succeeds(t, "init second,name=first"+fromBucket, "at feature level 5", "when a pod uses them", destination+" at https://s3.example.com: saved")
	checkForgotten(t, all[1])
	o.laptop.Wait(t, "muster status")
	o.laptop.Must(t, "kubectl scale statefulset ledger --replicas 4")
	o.laptop.Wait(t, "kubectl wait --for condition=Ready pod/ledger-3")
	o.checkLedger(t)
}
