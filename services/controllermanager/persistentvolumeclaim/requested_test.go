package persistentvolumeclaim_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/services/controllermanager/persistentvolumeclaim"
)

func TestProvisionWithoutPod(t *testing.T) {
	disk := func(name string, available int64, taints ...corev1.Taint) persistentvolumeclaim.Disk {
		meta := metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name}}
		return persistentvolumeclaim.Disk{Node: &corev1.Node{ObjectMeta: meta, Spec: corev1.NodeSpec{Taints: taints}}, Available: available}
	}
	disks := func() []persistentvolumeclaim.Disk {
		return []persistentvolumeclaim.Disk{disk("full", 1), disk("free", 10), disk("tainted", 99, corev1.Taint{Effect: "NoSchedule"})}
	}
	class := &storagev1.StorageClass{
		Provisioner: volumebinding.LocalProvisioner, VolumeBindingMode: new(storagev1.VolumeBindingWaitForFirstConsumer),
	}
	for request, want := range map[string]string{localvolume.AnyNode: "free", "tainted": "tainted", "full": "", "missing": ""} {
		claim := &corev1.PersistentVolumeClaim{}
		claim.Annotations = map[string]string{localvolume.AnnotationProvisionOn: request}
		claim.Spec.StorageClassName, claim.Spec.Resources.Requests = new("local"), bytes(5)
		plan := persistentvolumeclaim.Decide(persistentvolumeclaim.Observed{Claim: claim, Class: class, Disks: disks})
		got := ""
		if plan.Volume != nil {
			got = volumebinding.LocalHost(plan.Volume)
		}
		if got != want || plan.Claim.Annotations[localvolume.AnnotationProvisionOn] != "" {
			t.Errorf("request %q: the volume is on %q, want %q; annotations %v", request, got, want, plan.Claim.Annotations)
		}
	}
}
