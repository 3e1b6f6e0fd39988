package imagevolume_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/imagevolume"
)

func TestLocateUsesTheInnermostMount(t *testing.T) {
	claim := corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "data"}}
	spec := &corev1.PodSpec{
		Volumes: []corev1.Volume{
			{Name: "data", VolumeSource: claim},
			{Name: "scratch", EmptyDir: &corev1.EmptyDirVolumeSource{}},
		},
		Containers: []corev1.Container{{VolumeMounts: []corev1.VolumeMount{
			{Name: "scratch", MountPath: "/db/tmp"},
			{Name: "data", MountPath: "/db/"},
			{Name: "data", MountPath: "/archive", ReadOnly: true},
		}}},
	}
	for target, want := range map[string]struct {
		below string
		kept  bool
	}{
		"/db":          {"", true},
		"/db/17/data":  {"17/data", true},
		"/db/tmp/sort": {},
		"/archive/wal": {},
		"/db2":         {},
	} {
		place, kept := imagevolume.Locate(spec, &spec.Containers[0], target)
		if kept != want.kept || place.Below != want.below {
			t.Errorf("Locate(%s) = %q, %t; want %q, %t", target, place.Below, kept, want.below, want.kept)
		}
	}
}

func TestHandoversStayWithinTheirPVC(t *testing.T) {
	for value, valid := range map[string]bool{
		`[{"claim": "data", "subPath": "17/data"}]`:  true,
		`[{"claim": "data", "subPath": "../other"}]`: false,
		`[{"claim": "data", "subPath": "/etc"}]`:     false,
		`[{"path": "/db"}]`:                          false,
		`{`:                                          false,
	} {
		pod := &corev1.Pod{}
		pod.Annotations = map[string]string{imagevolume.HandoverAnnotation: value}
		if _, err := imagevolume.Handovers(pod); (err == nil) != valid {
			t.Errorf("%s: error = %v, want valid = %t", value, err, valid)
		}
	}
}
