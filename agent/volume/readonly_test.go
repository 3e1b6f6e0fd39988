package volume_test

import (
	"testing"

	"github.com/musterhq/muster/agent/volume"
	corev1 "k8s.io/api/core/v1"
)

func TestWhatTheAgentWritesIsReadOnly(t *testing.T) {
	pod := &corev1.Pod{Spec: corev1.PodSpec{Volumes: []corev1.Volume{
		{Name: "secret", Secret: &corev1.SecretVolumeSource{}},
		{Name: "config", ConfigMap: &corev1.ConfigMapVolumeSource{}},
		{Name: "downward", DownwardAPI: &corev1.DownwardAPIVolumeSource{}},
		{Name: "projected", Projected: &corev1.ProjectedVolumeSource{}},
		{Name: "scratch", EmptyDir: &corev1.EmptyDirVolumeSource{}},
		{Name: "host", HostPath: &corev1.HostPathVolumeSource{}},
	}}}
	for name, want := range map[string]bool{"secret": true, "config": true, "downward": true, "projected": true, "scratch": false, "host": false, "none": false} {
		if got := volume.IsReadOnly(pod, name); got != want {
			t.Errorf("%s: read-only is %t, want %t", name, got, want)
		}
	}
}
