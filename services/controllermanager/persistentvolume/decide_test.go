package persistentvolume_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/controllermanager/persistentvolume"
)

// What becomes of a volume whose claim is gone, or has another one.
func TestReclaim(t *testing.T) {
	const made, ours = "pv.kubernetes.io/provisioned-by", "pv.kubernetes.io/bound-by-controller"
	nfs := corev1.PersistentVolumeSource{NFS: &corev1.NFSVolumeSource{}}
	own := volumebinding.NewLocal(&corev1.PersistentVolumeClaim{}, &noClass, "n").Spec
	elsewhere := &corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "other"}}
	for _, tc := range []struct {
		name       string
		policy     corev1.PersistentVolumeReclaimPolicy
		annotation string
		source     corev1.PersistentVolumeSource
		claim      *corev1.PersistentVolumeClaim
		phase      corev1.PersistentVolumePhase
		deleted    bool
		warning    string
	}{
		{"retained", "Retain", "", nfs, nil, "Released", false, ""},
		{"a node's", "Delete", made, own.PersistentVolumeSource, nil, "Released", true, ""},
		{"a provisioner's", "Delete", made, nfs, nil, "Released", false, ""},
		{"nobody's", "Delete", "", nfs, nil, "Failed", false, "VolumeFailedDelete"},
		{"to be emptied", "Recycle", "", nfs, nil, "Failed", false, "VolumeFailedRecycle"},
		{"not needed", "Delete", made, own.PersistentVolumeSource, elsewhere, "Released", true, ""},
		{"free again", "Retain", ours, nfs, elsewhere, "Available", false, ""},
	} {
		v := &corev1.PersistentVolume{Name: "v", Annotations: map[string]string{tc.annotation: "x"},
			Spec: corev1.PersistentVolumeSpec{PersistentVolumeReclaimPolicy: tc.policy, PersistentVolumeSource: tc.source, NodeAffinity: own.NodeAffinity,
				ClaimRef: &corev1.ObjectReference{UID: "u"}}, Status: corev1.PersistentVolumeStatus{Phase: corev1.VolumeBound}}
		plan := persistentvolume.Decide(v, tc.claim, false)
		warning := ""
		if plan.Warning != nil {
			warning = plan.Warning.Reason
		}
		if plan.Volume.Status.Phase != tc.phase || plan.Delete != tc.deleted || warning != tc.warning {
			t.Errorf("%s: %s, deleted %t, warning %q", tc.name, plan.Volume.Status.Phase, plan.Delete, warning)
		}
		if free := plan.Volume.Spec.ClaimRef == nil; free != (tc.phase == "Available") {
			t.Errorf("%s: claim %v", tc.name, plan.Volume.Spec.ClaimRef)
		}
	}
}

func TestVolumeWithCopiesIsNotDeleted(t *testing.T) {
	v := volumebinding.NewLocal(&corev1.PersistentVolumeClaim{UID: "u"}, &noClass, "n")
	localvolume.SetPlacement(v, localvolume.Placement{Standby: "m"})
	if plan := persistentvolume.Decide(v, nil, true); plan.Delete || plan.Volume.Status.Phase != corev1.VolumeReleased {
		t.Errorf("the volume is %s, deleted %t", plan.Volume.Status.Phase, plan.Delete)
	}
	v.DeletionTimestamp = &metav1.Time{}
	if left := persistentvolume.Decide(v, nil, true).Volume.Finalizers; len(left) != len(v.Finalizers) {
		t.Errorf("the finalizers are %v", left)
	}
}
