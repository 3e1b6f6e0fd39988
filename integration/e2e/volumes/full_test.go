//go:build long

package volumes_test

import (
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/machines"
)

// twoProjects deploys the project hog, which has a volume, and the project web, which uses almost no disk space.
const twoProjects = `
cat >hog.yaml <<END
name: hog
services:
  db: {image: busybox, command: sleep 10000, stop_grace_period: 1s, volumes: ['data:/data']}
  worker: {image: busybox, command: sleep 10000, stop_grace_period: 1s}
volumes: {data: }
END
cat >web.yaml <<END
name: web
services:
  web: {image: busybox, command: sleep 10000, stop_grace_period: 1s}
END
muster compose -f hog.yaml up
muster compose -f web.yaml up
`

// fillDisk takes every free block, also those that ext4 reserves for root.
const fillDisk = `
for _ in 1 2 3; do
	sync -f /var/filler
	fallocate --offset "$(stat -c %s /var/filler)" --length 20G /var/filler 2>/dev/null || true
	cat /dev/zero >>/var/filler 2>/dev/null || true
done
if head -c 4096 /dev/zero 2>/dev/null >/var/probe; then echo "the disk still has a free block"; exit 1; fi
`

// One disk holds the Raft log, containerd's data and the volumes. It has no free block at the start of any step.
func TestFullDiskAcceptsStopsAndDeletions(t *testing.T) {
	t.Parallel()
	m, _ := machines.New(t).BootOnDisk(t, "one", "10.0.0.1")
	m.Install(t, harness.Muster(), harness.Root())
	m.Must(t, "systemctl start muster; muster image load "+harness.Root()+"/build/images/busybox.tar")
	m.Must(t, machines.Admin+twoProjects)
	m.Must(t, machines.Admin+"kubectl exec -n hog deployment/db -- fallocate -l 6G /data/rows; touch /var/filler; head -c 500000 /dev/urandom >/run/large")
	const webPod = machines.Admin + "kubectl get pods -n web -o jsonpath='{..uid} {..phase}'"
	before := m.Must(t, webPod, "Running")

	m.Must(t, fillDisk)
	m.Wait(t, machines.Admin+"! kubectl create configmap large$RANDOM --from-file /run/large", "disk is full", "free space there")
	m.Wait(t, machines.Admin+"kubectl get events --all-namespaces", "EvictionSkipped")
	for _, step := range []string{
		"muster compose -f hog.yaml stop",
		"muster compose -f hog.yaml down",
		"kubectl delete pvc -n hog --all",
	} {
		m.Must(t, fillDisk)
		m.Must(t, machines.Admin+step)
	}
	// A stop that needs a free block would still succeed, once something else happens to free one.
	m.Must(t, "journalctl --unit=muster >/run/journal.txt; ! grep 'pod sync failed.*no space left' /run/journal.txt")
	m.Wait(t, `[ "$(df --output=avail -BG /var | tr -dc 0-9)" -ge 4 ]`)
	m.Wait(t, machines.Admin+"kubectl create configmap large --from-file /run/large")
	m.Must(t, webPod, before)
}
