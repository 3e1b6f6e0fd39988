package persistentvolumeclaim_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/controllermanager/persistentvolumeclaim"
)

func TestRestoredClaimIgnoresAReservedVolume(t *testing.T) {
	class := &storagev1.StorageClass{
		Name: "c", Provisioner: volumebinding.LocalProvisioner,
		VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer),
	}
	claim := &corev1.PersistentVolumeClaim{Name: "data", UID: "u", Spec: corev1.PersistentVolumeClaimSpec{
		StorageClassName: &class.Name, Resources: corev1.VolumeResourceRequirements{Requests: bytes(3)},
	}}
	reserved := volumebinding.NewLocal(claim, class, "n")
	reserved.Name, reserved.Spec.ClaimRef.UID = "retained", ""
	for annotation, want := range map[string]string{"other": "retained", localvolume.AnnotationRestore: ""} {
		claim.Annotations = map[string]string{annotation: "x"}
		plan := persistentvolumeclaim.Decide(persistentvolumeclaim.Observed{Claim: claim, Class: class, Free: []*corev1.PersistentVolume{reserved}})
		if got := plan.Claim.Spec.VolumeName; got != want {
			t.Errorf("with the annotation %s: bound to %q", annotation, got)
		}
	}
}
