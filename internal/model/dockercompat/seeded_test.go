package dockercompat_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestSeededFiles(t *testing.T) {
	for name, spoil := range map[string]func(*corev1.PodSpec){
		"":           func(*corev1.PodSpec) {},
		"no mount":   func(s *corev1.PodSpec) { s.Containers[0].VolumeMounts = nil },
		"no version": func(s *corev1.PodSpec) { s.Containers[0].VolumeMounts[0].SubPath = "f" },
		"host path": func(s *corev1.PodSpec) {
			s.Volumes[0].VolumeSource = corev1.VolumeSource{HostPath: &corev1.HostPathVolumeSource{}}
		},
		"read-only PVC":  func(s *corev1.PodSpec) { s.Volumes[0].PersistentVolumeClaim.ReadOnly = true },
		"no source":      func(s *corev1.PodSpec) { s.Volumes = s.Volumes[:1] },
		"source of keys": func(s *corev1.PodSpec) { s.Volumes[1].Secret.Items = nil },
	} {
		template := &corev1.PodTemplateSpec{Spec: corev1.PodSpec{
			Containers: []corev1.Container{{Name: "c", VolumeMounts: []corev1.VolumeMount{{Name: "v", MountPath: "/f", SubPath: "1/f"}}}},
			Volumes: []corev1.Volume{
				{Name: "v", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}},
				{Name: "s", Secret: &corev1.SecretVolumeSource{Items: []corev1.KeyToPath{{Key: "k", Path: "p"}}}},
			},
		}}
		template.Annotations = map[string]string{dockercompat.ContainerOptions: `{"c":{"seededFiles":{"/f":"s"}}}`}
		spoil(&template.Spec)
		_, errs := dockercompat.ParseOptions(template.Annotations, &template.Spec, nil)
		if isValid := name == ""; (len(errs) == 0) != isValid || dockercompat.IsSeeded(template, "v") != isValid {
			t.Errorf("%s: %v", name, errs)
		}
	}
}
