//go:build long

package volumes_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// shopProject has a volume with data, a volume that stays empty, and a host path.
const shopProject = `
mkdir -p /var/srv/files
cat >compose.yaml <<END
name: shop
services:
  db:
    image: busybox
    command: sleep 10000
    stop_grace_period: 1s
    volumes: ['data:/data', 'uploads:/uploads', '/var/srv/files:/files']
volumes: {data: , uploads: }
END
muster compose up
muster compose exec -T db sh -c 'echo precious | tee /data/rows /files/rows'
`

// bootServer starts a cluster of one machine, after running a script on it.
func bootServer(t *testing.T, prepare string) *machines.Machine {
	m := machines.New(t).Boot(t, "one", "10.0.0.1")
	m.Must(t, prepare+"\nsystemctl start muster")
	m.Must(t, "muster image load "+harness.Root()+"/build/images/busybox.tar")
	return m
}

func TestOneCommandBringsAProjectBack(t *testing.T) {
	t.Parallel()
	const rows = machines.Admin + "kubectl exec -n shop deployment/db -- cat /data/rows /files/rows"
	m := bootServer(t, "mkdir -p /var/backups; echo 'backup-to: /var/backups' >>/etc/muster/muster.yaml")
	m.Must(t, machines.Admin+shopProject)
	for _, script := range []string{
		"kubectl delete namespace shop; muster restore namespace/shop",
		"muster compose down --volumes --yes 2>out; $(grep -o 'muster restore .*' out)",
		"muster compose down --volumes --yes; muster volume trash restore --project shop; muster compose up",
		`muster backup host-path include /var/srv; muster backup now
		muster compose down; rm -r /var/srv/files; muster backup now
		muster restore /var/srv/files; muster compose up`,
	} {
		m.Must(t, machines.Admin+script)
		m.Wait(t, rows, "precious\nprecious")
	}
}

// bystander uses enough of the disk that its eviction would end the pressure.
const bystander = `
apiVersion: v1
kind: Pod
metadata: {name: bystander}
spec:
  containers: [{name: c, image: busybox, command: [sleep, "10000"], volumeMounts: [{name: scratch, mountPath: /scratch}]}]
  volumes: [{name: scratch, emptyDir: {}}]
`

// The disk has 400 MiB. The trash takes 200 MiB, the pod 60 MiB, and the node evicts pods at 360 MiB.
func TestFullDiskEmptiesTheTrashBeforePodsAreEvicted(t *testing.T) {
	t.Parallel()
	m := bootServer(t, "mkdir -p /var/lib/muster/agent; mount -t tmpfs -o size=400m,mode=700 disk /var/lib/muster/agent")
	m.Apply(t, bystander)
	m.Must(t, machines.Admin+`
		kubectl wait --for=condition=Ready pod/bystander --timeout=1m
		kubectl exec bystander -- dd if=/dev/zero of=/scratch/file bs=1M count=60
		mkdir in; head -c 100M /dev/urandom >in/file
		for pvc in a b; do muster volume import $pvc in --size 110Mi; done
		kubectl delete pvc a b`)
	const evicted = machines.Admin + "echo evicted: $(muster volume trash list | grep -c ' evicted ')"
	const pod = machines.Admin + "kubectl get pod bystander"
	m.Must(t, evicted, "evicted: 0")

	m.Must(t, "fallocate -l 120M /var/lib/muster/agent/first")
	m.Wait(t, evicted, "evicted: 1")
	m.Wait(t, "fallocate -l 100M /var/lib/muster/agent/second")
	m.Wait(t, evicted, "evicted: 2")
	m.Wait(t, machines.Admin+"kubectl get events", "TrashEvicted")
	m.Must(t, pod, "Running")

	m.Wait(t, "fallocate -l 100M /var/lib/muster/agent/third")
	m.Wait(t, pod+" -o jsonpath={.status.reason}", "Evicted")
}
