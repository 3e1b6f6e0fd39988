//go:build e2e

package plugins_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/integration/framework/harness"
	"github.com/musterhq/muster/integration/framework/loopdriver"
	"github.com/musterhq/muster/internal/testing/poll"
)

// volumeUser appends its node's name to a file system volume, and counts its runs in a raw block volume.
const volumeUser = `
apiVersion: v1
kind: Pod
metadata: {name: user}
spec:
  nodeSelector: {kubernetes.io/hostname: NODE}
  terminationGracePeriodSeconds: 0
  securityContext: {runAsUser: 1000, fsGroup: 2000}
  initContainers:
  - name: block
    image: busybox
    securityContext: {runAsUser: 0}
    command: [sh, -c, 'echo "$(head -c 9 /dev/disk | tr -d "\000\n")x" | tee /dev/disk']
    volumeDevices: [{name: raw, devicePath: /dev/disk}]
  containers:
  - name: files
    image: busybox
    command: [sh, -c, 'echo NODE >>/data/nodes; echo $(cat /data/nodes) $(stat -c %g /data/nodes); sleep 1000']
    volumeMounts: [{name: files, mountPath: /data}]
  volumes:
  - {name: files, persistentVolumeClaim: {claimName: files}}
  - {name: raw, persistentVolumeClaim: {claimName: raw}}
`

func TestCSIVolumesFollowTheirPod(t *testing.T) {
	driver := loopdriver.New(t)
	c, kubectl := harness.NewExampleCluster(t, 1, 2)
	files, filesManifest := driver.Provision(t, "files", "Filesystem")
	raw, rawManifest := driver.Provision(t, "raw", "Block")
	on := func(node string) string { return strings.ReplaceAll(volumeUser, "NODE", node) }

	kubectl.Do(t, harness.Step{Args: "apply -f -", Stdin: filesManifest + rawManifest + on("node1")})
	kubectl.Do(t, harness.Step{Args: "get events --field-selector involvedObject.name=user,type=Warning", Want: loopdriver.Name, Poll: true})
	driver.Install(t, c)
	for _, step := range []harness.Step{
		{Args: "logs user -c files", Want: `^node1 2000\n$`, Poll: true},
		{Args: "get --raw /api/v1/nodes/node1/proxy/metrics", Want: `kubelet_volume_stats_capacity_bytes\{.*persistentvolumeclaim="files"`, Poll: true},
		{Args: "delete pod user --grace-period 1"},
		{Args: "apply -f -", Stdin: on("node2")},
		{Args: "logs user -c files", Want: `^node1 node2 2000\n$`, Poll: true},
		{Args: "logs user -c block", Want: `^xx\n$`},
		{Args: "delete pod user --grace-period 1"},
		{Args: "get volumeattachments", Want: "No resources found", Poll: true},
	} {
		kubectl.Do(t, step)
	}
	poll.True(t, "the volumes are detached", func() bool { return driver.AttachedTo(files)+driver.AttachedTo(raw) == "" })
	for _, node := range []string{"node1", "node2"} {
		left, err := c.Exec(t.Context(), node, "find", "/var/lib/kubelet", "-name", "vol_data.json", "-o", "-name", "globalmount", "-o", "-name", "kubernetes.io~csi")
		if left != "" || err != nil {
			t.Errorf("%s still has (%v):\n%s", node, err, left)
		}
	}
}
