package persistentvolumeclaim_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/message/cause"
	"github.com/musterhq/muster/services/controllermanager/persistentvolumeclaim"
)

func bytes(n int64) corev1.ResourceList {
	return corev1.ResourceList{corev1.ResourceStorage: *resource.NewQuantity(n, resource.BinarySI)}
}

// A claim that has no volume, or loses it, says why in Kubernetes' words.
func TestPendingClaimEvents(t *testing.T) {
	modes := []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}
	class := func(provisioner string, mode storagev1.VolumeBindingMode) *storagev1.StorageClass {
		return &storagev1.StorageClass{Name: "c", Provisioner: provisioner, VolumeBindingMode: &mode}
	}
	volume := func(edit func(*corev1.PersistentVolume)) *corev1.PersistentVolume {
		v := &corev1.PersistentVolume{Name: "v", Spec: corev1.PersistentVolumeSpec{AccessModes: modes, Capacity: bytes(5), StorageClassName: "c"}}
		edit(v)
		return v
	}
	for _, tc := range []struct {
		name          string
		volumeName    string
		completed     bool
		volume        *corev1.PersistentVolume
		class         *storagev1.StorageClass
		reason, wants string
	}{
		{"no class", "", false, nil, nil, "ProvisioningFailed", `storageclass.storage.k8s.io "c" not found`},
		{"no provisioner", "", false, nil, class("kubernetes.io/no-provisioner", "Immediate"), "ProvisioningFailed", "no volume plugin matched name: kubernetes.io/no-provisioner"},
		{"no pod", "", false, nil, class("muster.io/local", "WaitForFirstConsumer"), "WaitForFirstConsumer", "waiting for first consumer to be created before binding"},
		{"no node", "", false, nil, class("muster.io/local", "Immediate"), "ProvisioningFailed", "no ready node can host the volume"},
		{"not there", "v", false, nil, nil, "FailedBinding", `volume "v" not found`},
		{"taken", "v", false, volume(func(v *corev1.PersistentVolume) { v.Spec.ClaimRef = &corev1.ObjectReference{Name: "x"} }), nil,
			"FailedBinding", `volume "v" already bound to a different claim.`},
		{"small", "v", false, volume(func(v *corev1.PersistentVolume) { v.Spec.Capacity = bytes(1) }), nil,
			"VolumeMismatch", `Cannot bind to requested volume "v": requested PV is too small`},
		{"other class", "v", false, volume(func(v *corev1.PersistentVolume) { v.Spec.StorageClassName = "" }), nil,
			"VolumeMismatch", `Cannot bind to requested volume "v": storageClassName does not match`},
		{"other mode", "v", false, volume(func(v *corev1.PersistentVolume) { v.Spec.AccessModes = nil }), nil,
			"VolumeMismatch", `Cannot bind to requested volume "v": incompatible accessMode`},
		{"lost", "v", true, nil, nil, "ClaimLost", "Bound claim has lost its PersistentVolume. Data on the volume is lost!"},
		{"misbound", "v", true, volume(func(v *corev1.PersistentVolume) { v.Spec.ClaimRef = &corev1.ObjectReference{UID: "x"} }), nil,
			"ClaimMisbound", "Two claims are bound to the same volume, this one is bound incorrectly"},
	} {
		name := "c"
		claim := &corev1.PersistentVolumeClaim{Name: "data", UID: "u", Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: &name, AccessModes: modes, VolumeName: tc.volumeName, Resources: corev1.VolumeResourceRequirements{Requests: bytes(3)}}}
		if tc.completed {
			claim.Annotations = map[string]string{"pv.kubernetes.io/bind-completed": "yes"}
		}
		plan := persistentvolumeclaim.Decide(persistentvolumeclaim.Observed{Claim: claim, Volume: tc.volume, Class: tc.class,
			Disks: func() []persistentvolumeclaim.Disk { return nil }})
		if len(plan.Events) != 1 || plan.Events[0].Reason != tc.reason || plan.Events[0].Message != tc.wants {
			t.Errorf("%s: %+v", tc.name, plan.Events)
		}
		if lost := plan.Claim.Status.Phase == corev1.ClaimLost; lost != tc.completed {
			t.Errorf("%s: phase %s", tc.name, plan.Claim.Status.Phase)
		}
	}
}

// A volume that names a claim is that claim's, of whatever class it is; and it is again when
// the two were parted.
func TestVolumesAreKeptForTheirClaim(t *testing.T) {
	mode := storagev1.VolumeBindingWaitForFirstConsumer
	class := &storagev1.StorageClass{Name: "c", Provisioner: "muster.io/local", VolumeBindingMode: &mode}
	volume := &corev1.PersistentVolume{Name: "v", Spec: corev1.PersistentVolumeSpec{Capacity: bytes(5),
		ClaimRef: &corev1.ObjectReference{Namespace: "ns", Name: "data"}}, Status: corev1.PersistentVolumeStatus{Phase: corev1.VolumeAvailable}}
	for name, tc := range map[string]struct {
		edit func(*corev1.PersistentVolumeClaim)
		free []*corev1.PersistentVolume
		size int64
	}{
		"found": {func(*corev1.PersistentVolumeClaim) {}, []*corev1.PersistentVolume{volume}, 3},
		"named": {func(c *corev1.PersistentVolumeClaim) { c.Spec.VolumeName = "v" }, nil, 9},
		"lost": {func(c *corev1.PersistentVolumeClaim) {
			c.Spec.VolumeName, c.Status.Phase = "v", corev1.ClaimLost
			c.Annotations = map[string]string{"pv.kubernetes.io/bind-completed": "yes"}
		}, nil, 3},
	} {
		claim := &corev1.PersistentVolumeClaim{Namespace: "ns", Name: "data", UID: "u", Spec: corev1.PersistentVolumeClaimSpec{
			StorageClassName: &class.Name, Resources: corev1.VolumeResourceRequirements{Requests: bytes(tc.size)}}}
		tc.edit(claim)
		plan := persistentvolumeclaim.Decide(persistentvolumeclaim.Observed{Claim: claim, Volume: volume, Free: tc.free, Class: class})
		if plan.Claim.Spec.VolumeName != "v" || plan.Claim.Status.Phase != corev1.ClaimBound || plan.Volume.Spec.ClaimRef.UID != "u" {
			t.Errorf("%s: claim %+v, events %+v", name, plan.Claim, plan.Events)
		}
	}
}

func TestMissingClassHasAFinding(t *testing.T) {
	claim := &corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{StorageClassName: new("fast")}}
	plan := persistentvolumeclaim.Decide(persistentvolumeclaim.Observed{Claim: claim})
	e := plan.Events[0]
	want := finding.Finding{Code: finding.MissingStorageClass, Subject: finding.Subject{Kind: "StorageClass", Name: "fast"}}
	parsed := cause.OfEvent(&corev1.Event{InvolvedObject: corev1.ObjectReference{Kind: "PersistentVolumeClaim"}, Message: e.Err().Error()})
	if got := finding.First(finding.In(e.Err())); got != want || parsed != want {
		t.Errorf("attached %+v, parsed %+v, want %+v", got, parsed, want)
	}
	if plan.RequeueAfter == 0 {
		t.Error("the event is not repeated")
	}
}
