package controllermanager_test

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/sdk"
)

// provisioned returns the volume that an external provisioner creates for a PVC.
func provisioned(claim *corev1.PersistentVolumeClaim) *corev1.PersistentVolume {
	v := volumeOf("pv-"+claim.Name, *claim.Spec.StorageClassName, "1Gi", corev1.PersistentVolumeReclaimDelete)
	v.Annotations = map[string]string{"pv.kubernetes.io/provisioned-by": "disk.example.com"}
	v.Spec.PersistentVolumeSource = corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "disk.example.com", VolumeHandle: v.Name}}
	v.Spec.ClaimRef = &corev1.ObjectReference{Namespace: claim.Namespace, Name: claim.Name, UID: claim.UID}
	return v
}

func (w *world) claim(name string) *corev1.PersistentVolumeClaim {
	return get[*corev1.PersistentVolumeClaim](w, name)
}

func podWithClaim(name, node, claim string) *corev1.Pod {
	return &corev1.Pod{Namespace: "default", Name: name, Spec: corev1.PodSpec{NodeName: node,
		Containers: []corev1.Container{{Name: "c", Image: "v1"}},
		Volumes:    []corev1.Volume{{Name: "v", PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: claim}}}}}
}

func TestInTreeVolumesAreHandedToTheirCSIDriver(t *testing.T) {
	inWorld(t, func(w *world) {
		const driver = "ebs.csi.aws.com"
		_, stop := w.manage("a")
		defer stop()
		create(w, &storagev1.StorageClass{Name: "ebs", Provisioner: "kubernetes.io/aws-ebs"})
		claim := create(w, claimFor("data", "ebs", "1Gi"))
		w.within(5*time.Second, "the event", w.told("data", "ExternalProvisioning", driver))
		if got := w.claim("data").Annotations["volume.kubernetes.io/storage-provisioner"]; got != driver {
			t.Errorf("provisioner %q", got)
		}
		v := provisioned(claim)
		v.Annotations["pv.kubernetes.io/provisioned-by"] = "kubernetes.io/aws-ebs"
		v.Spec.PersistentVolumeSource = corev1.PersistentVolumeSource{AWSElasticBlockStore: &corev1.AWSElasticBlockStoreVolumeSource{VolumeID: "vol-1"}}
		create(w, v)
		w.within(5*time.Second, "a bound, migrated volume", func() bool {
			return w.bound("data")() && w.volume(v.Name).Annotations["pv.kubernetes.io/migrated-to"] == driver
		})
		change(w, "data", func(c *corev1.PersistentVolumeClaim) {
			c.Spec.Resources.Requests[corev1.ResourceStorage] = resource.MustParse("2Gi")
		})
		w.within(5*time.Second, "the resizer", func() bool { return w.claim("data").Annotations["volume.kubernetes.io/storage-resizer"] == driver })
	})
}

// A populator fills the volume of a temporary PVC, points the volume at the real PVC, and waits until the
// temporary PVC is lost.
func TestPopulatorRebindsAVolume(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		claim := create(w, claimFor("data", "csi", "1Gi"))
		create(w, provisioned(create(w, claimFor("prime", "csi", "1Gi"))))
		w.within(5*time.Second, "the temporary PVC bound", w.bound("prime"))
		v := w.volume("pv-prime")
		v.Spec.ClaimRef = provisioned(claim).Spec.ClaimRef
		v.Annotations["volume.alpha.kubernetes.io/pre-resize-capacity"] = "512Mi"
		if _, err := sdk.Update(w.ctx, w.client, v); err != nil {
			t.Fatal(err)
		}
		w.within(5*time.Second, "the volume moved", func() bool { return w.bound("data")() && w.claim("prime").Status.Phase == corev1.ClaimLost })
		if got := volumebinding.Size(w.claim("data").Status.Capacity); got != 512<<20 {
			t.Errorf("capacity %d, although the file system has not been expanded", got)
		}
	})
}

func TestVolumeOfAClaimThatWasNeverBoundIsReleased(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		v := provisioned(create(w, claimFor("data", "csi", "1Gi")))
		v.Spec.VolumeMode = new(corev1.PersistentVolumeBlock)
		create(w, v)
		w.within(5*time.Second, "the event", w.told("data", "VolumeMismatch", "incompatible volumeMode"))
		remove[*corev1.PersistentVolumeClaim](w, "default", "data")
		w.within(5*time.Second, "the volume released", func() bool { return w.volume(v.Name).Status.Phase == corev1.VolumeReleased })
	})
}

func TestClaimsReportWhetherTheyAreUnused(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		unused := func(status corev1.ConditionStatus) func() bool {
			return func() bool {
				c := w.claim("data").Status.Conditions
				return len(c) == 1 && c[0].Type == corev1.PersistentVolumeClaimUnused && c[0].Status == status
			}
		}
		create(w, provisioned(create(w, claimFor("data", "csi", "1Gi"))))
		w.within(5*time.Second, "unused", unused(corev1.ConditionTrue))
		create(w, podWithClaim("p", "", "data"))
		w.within(5*time.Second, "used by a pending pod", unused(corev1.ConditionFalse))
		remove[*corev1.Pod](w, "default", "p")
		w.within(5*time.Second, "unused again", unused(corev1.ConditionTrue))
	})
}

func TestAttributesClassInUseStays(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		classes := func() []*storagev1.VolumeAttributesClass { return list[*storagev1.VolumeAttributesClass](w) }
		create(w, &storagev1.VolumeAttributesClass{Name: "gold"})
		claim := claimFor("data", "csi", "1Gi")
		claim.Spec.VolumeAttributesClassName = new("gold")
		create(w, claim)
		w.within(5*time.Second, "the finalizer", func() bool { return slices.Contains(classes()[0].Finalizers, "kubernetes.io/vac-protection") })
		remove[*storagev1.VolumeAttributesClass](w, "", "gold")
		time.Sleep(time.Second)
		if len(classes()) == 0 {
			t.Fatal("a class in use was deleted")
		}
		remove[*corev1.PersistentVolumeClaim](w, "default", "data")
		w.within(5*time.Second, "the class deleted", func() bool { return len(classes()) == 0 })
	})
}

// The taint alone must start the chain of eviction, pod garbage collection and detach.
func TestOutOfServiceTaintFreesAVolume(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		attached := func() bool { return len(list[*storagev1.VolumeAttachment](w)) == 1 }
		create(w, &corev1.Node{
			Name: "off", Annotations: map[string]string{"volumes.kubernetes.io/controller-managed-attach-detach": "true"},
			Status: corev1.NodeStatus{VolumesInUse: []corev1.UniqueVolumeName{"kubernetes.io/csi/disk.example.com^pv-data"}},
		})
		create(w, provisioned(create(w, claimFor("data", "csi", "1Gi"))))
		pod := podWithClaim("p", "off", "data")
		pod.Spec.Tolerations = []corev1.Toleration{
			{Key: corev1.TaintNodeNotReady, Operator: corev1.TolerationOpExists}, {Key: corev1.TaintNodeUnreachable, Operator: corev1.TolerationOpExists}}
		create(w, pod)
		time.Sleep(10 * time.Minute)
		if !attached() {
			t.Fatal("the volume is not attached")
		}
		change(w, "off", func(n *corev1.Node) {
			n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: corev1.TaintNodeOutOfService, Effect: corev1.TaintEffectNoExecute})
		})
		w.within(5*time.Second, "the pod and its attachment gone", func() bool { return !attached() && len(list[*corev1.Pod](w)) == 0 })
	})
}
