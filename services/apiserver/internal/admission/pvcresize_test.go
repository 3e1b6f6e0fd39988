package admission_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// A bound claim may ask for more where its class allows that.
func TestPVCResizeNeedsExpandableClass(t *testing.T) {
	v := stored(t, "storageclass\nmetadata: {name: growing}\nallowVolumeExpansion: true", "storageclass\nmetadata: {name: fixed}")
	claim := func(class, size string, phase corev1.PersistentVolumeClaimPhase) *corev1.PersistentVolumeClaim {
		return &corev1.PersistentVolumeClaim{Namespace: "ns", Name: "c", Status: corev1.PersistentVolumeClaimStatus{Phase: phase},
			Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: &class, Resources: corev1.VolumeResourceRequirements{
				Requests: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(size)}}}}
	}
	const refused = `persistentvolumeclaims "c" is forbidden: `
	const fixed = refused + "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize"
	for _, tc := range []struct {
		class, size string
		phase       corev1.PersistentVolumeClaimPhase
		want        string
	}{
		{"growing", "2Gi", corev1.ClaimBound, ""},
		{"growing", "2Gi", corev1.ClaimPending, refused + "Only bound persistent volume claims can be expanded"},
		{"fixed", "2Gi", corev1.ClaimBound, fixed},
		{"missing", "2Gi", corev1.ClaimBound, fixed},
		{"fixed", "1Gi", corev1.ClaimBound, ""},
	} {
		expect(t, admit(t, v, claim(tc.class, tc.size, tc.phase), claim(tc.class, "1Gi", tc.phase)), outcome{err: tc.want})
	}
}
