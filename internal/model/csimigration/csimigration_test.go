package csimigration_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/csimigration"
)

func TestOnlyInTreeTypesAreTranslated(t *testing.T) {
	ebs := &corev1.AWSElasticBlockStoreVolumeSource{VolumeID: "aws://zone/vol-1"}
	pv := &corev1.PersistentVolume{Spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: corev1.PersistentVolumeSource{AWSElasticBlockStore: ebs}}}
	got, err := csimigration.PersistentVolume(pv)
	if err != nil || got.Spec.CSI.Driver != "ebs.csi.aws.com" || got.Spec.CSI.VolumeHandle != "vol-1" || pv.Spec.CSI != nil {
		t.Fatalf("translated %v to %v: %v", pv, got, err)
	}
	if again, err := csimigration.PersistentVolume(got); again != got || err != nil {
		t.Errorf("a CSI volume became %v: %v", again, err)
	}
	got, err = csimigration.InlineVolume(&corev1.Volume{AWSElasticBlockStore: ebs}, "ns")
	if err != nil || got.Spec.CSI.VolumeHandle != "vol-1" {
		t.Errorf("inline volume: %v, %v", got, err)
	}
	if got, err := csimigration.InlineVolume(&corev1.Volume{NFS: &corev1.NFSVolumeSource{}}, "ns"); got != nil || err != nil {
		t.Errorf("an NFS volume became %v: %v", got, err)
	}
	for provisioner, want := range map[string]string{"kubernetes.io/aws-ebs": "ebs.csi.aws.com", "example.com/disk": "example.com/disk"} {
		if got := csimigration.Driver(provisioner); got != want {
			t.Errorf("driver of %s: %s", provisioner, got)
		}
	}
}
