package persistent

import (
	"context"
	"errors"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/localdisk"
	"github.com/musterhq/muster/sdk"
)

// enlargedDisk is the API, the driver and the event recorder for a volume that is larger than its PVC.
type enlargedDisk struct {
	boundVolume
	localdisk.Driver
	capacity corev1.ResourceList
	growErr  error
	event    string
}

func (d *enlargedDisk) Claim(ctx context.Context, namespace, name string) (*corev1.PersistentVolumeClaim, error) {
	claim, err := d.boundVolume.Claim(ctx, namespace, name)
	claim.Status.Capacity = d.capacity.DeepCopy()
	return claim, err
}

func (d *enlargedDisk) UpdateClaimStatus(_ context.Context, claim *corev1.PersistentVolumeClaim) error {
	d.capacity = claim.Status.Capacity
	return nil
}

func (d *enlargedDisk) Grow(context.Context, driver.Volume) error { return d.growErr }

func (d *enlargedDisk) Event(_ sdk.Object, _, reason, _ string, _ ...any) { d.event = reason }

func TestPVCReportsTheNewSizeOnceTheDiskHasGrown(t *testing.T) {
	pv := localPV()
	pv.Name = "pv"
	pv.Spec.Capacity = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("2Gi")}
	pv.Spec.PersistentVolumeSource = corev1.PersistentVolumeSource{Local: &corev1.LocalVolumeSource{Path: t.TempDir()}}
	disk := &enlargedDisk{boundVolume: boundVolume{pv}, capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1Gi")}}
	s, err := New(Config{Dir: t.TempDir(), API: disk, Events: disk, Node: func() map[string]string { return nil }})
	if err != nil {
		t.Fatal(err)
	}
	s.drivers[localDriver] = disk
	if err := mountLocal(t.Context(), s); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		err         error
		size, event string
	}{{errors.New("resize2fs is missing"), "1Gi", "VolumeResizeFailed"}, {nil, "2Gi", "FileSystemResizeSuccessful"}, {nil, "2Gi", ""}} {
		disk.growErr, disk.event = step.err, ""
		s.expandDisks(t.Context())
		if disk.capacity.Storage().String() != step.size || disk.event != step.event {
			t.Errorf("got %s and the event %q, want %+v", disk.capacity.Storage(), disk.event, step)
		}
	}
}
