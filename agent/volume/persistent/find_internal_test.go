package persistent

import (
	"context"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// oneVolume binds every PVC to the same PersistentVolume.
type oneVolume struct {
	API
	spec corev1.PersistentVolumeSpec
}

func (oneVolume) Claim(_ context.Context, _, name string) (*corev1.PersistentVolumeClaim, error) {
	claim := &corev1.PersistentVolumeClaim{}
	claim.Name, claim.Spec.VolumeName, claim.Status.Phase = name, "pv", corev1.ClaimBound
	return claim, nil
}

func (a oneVolume) Volume(context.Context, string) (*corev1.PersistentVolume, error) {
	a.spec.ClaimRef = &corev1.ObjectReference{}
	return &corev1.PersistentVolume{Spec: a.spec}, nil
}

func TestFindExternalVolumes(t *testing.T) {
	ebs := &corev1.AWSElasticBlockStoreVolumeSource{VolumeID: "vol-1", ReadOnly: true}
	claim := func(readOnly bool) corev1.VolumeSource {
		return corev1.VolumeSource{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{ClaimName: "claim", ReadOnly: readOnly}}
	}
	pod := &corev1.Pod{Spec: corev1.PodSpec{
		Volumes: []corev1.Volume{
			{Name: "inline", AWSElasticBlockStore: ebs},
			{Name: "reads", VolumeSource: claim(true)}, {Name: "writes", VolumeSource: claim(false)},
		},
		Containers: []corev1.Container{{VolumeDevices: []corev1.VolumeDevice{{Name: "writes"}}}},
	}}
	s := &Volumes{cfg: Config{
		API:  oneVolume{spec: corev1.PersistentVolumeSpec{PersistentVolumeSource: corev1.PersistentVolumeSource{AWSElasticBlockStore: ebs}}},
		Node: func() map[string]string { return nil },
	}}
	for i, readOnly := range []bool{true, false} { // The PVC's two volumes share a writable mount.
		src, err := s.find(t.Context(), pod, &pod.Spec.Volumes[i])
		if err != nil || src.external == nil || src.external.Source.Driver != "ebs.csi.aws.com" || src.external.ReadOnly != readOnly {
			t.Errorf("volume %d is %+v, %v", i, src.external, err)
		}
	}
	if _, err := s.find(t.Context(), pod, &pod.Spec.Volumes[2]); err == nil || !strings.Contains(err.Error(), "specified in volumeDevices") {
		t.Errorf("a file system in volumeDevices results in %v", err)
	}
}
