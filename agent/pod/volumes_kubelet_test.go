package pod_test

import (
	"os"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/csi"
)

// Kubelet's directory is a file here, so the attempt mounts nothing and records an event.
func TestEmptyDirIsExposedBeforeCSIVolumesAreMounted(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.end()
		r.kubeletPods = t.TempDir() + "/file"
		if err := os.WriteFile(r.kubeletPods, nil, 0o600); err != nil {
			t.Fatal(err)
		}
		r.start()
		r.apply(with(simple("a"), func(p *corev1.Pod) {
			p.Spec.Volumes = []corev1.Volume{
				{Name: "bucket", CSI: &corev1.CSIVolumeSource{Driver: "missing"}},
				{Name: "sockets", EmptyDir: &corev1.EmptyDirVolumeSource{}},
			}
			p.Spec.Containers[0].VolumeMounts = []corev1.VolumeMount{{Name: "bucket", MountPath: "/data"}}
		}))
		if r.cluster.countEvents("FailedExposeVolumes") == 0 {
			t.Errorf("the emptyDir waits for the CSI volume: %v", r.cluster.events)
		}
	})
}

func TestPersistentVolumeGrantsItsGroup(t *testing.T) {
	for gid, want := range map[string][]int64{"1234": {1234}, "staff": nil, "-1": nil} {
		inBubble(t, busybox, func(t *testing.T, r *rig) {
			r.cluster.disks["disk"] = disk("disk", corev1.ReadWriteOnce)
			r.cluster.disks["disk"].Annotations = map[string]string{csi.GIDAnnotation: gid}
			r.apply(claiming("a", "disk"))
			var got []int64
			if user := r.runtime.Config("uid-a", "main").User; user != nil {
				got = user.ExtraGroups
			}
			if !slices.Equal(got, want) {
				t.Errorf("the annotation %q results in the groups %v", gid, got)
			}
		})
	}
}
