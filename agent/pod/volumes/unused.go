package volumes

import (
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume"
)

// withoutUnused returns the pod without the PVCs, NFS volumes and CSI volumes that no container uses. As with
// kubelet, such a volume is mounted only when an ephemeral container needs it.
func withoutUnused(pod *corev1.Pod) *corev1.Pod {
	unused := func(v corev1.Volume) bool { return volume.IsMounted(&v) && v.Image == nil && !isUsed(pod, v.Name) }
	if !slices.ContainsFunc(pod.Spec.Volumes, unused) {
		return pod
	}
	part := *pod
	part.Spec.Volumes = slices.DeleteFunc(slices.Clone(pod.Spec.Volumes), unused)
	return &part
}

func isUsed(pod *corev1.Pod, name string) bool {
	return slices.ContainsFunc(volume.Containers(pod), func(c corev1.Container) bool {
		return slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return m.Name == name }) ||
			slices.ContainsFunc(c.VolumeDevices, func(d corev1.VolumeDevice) bool { return d.Name == name })
	})
}
