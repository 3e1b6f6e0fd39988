package persistent

import (
	"context"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume/csi"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

// expandDisks finishes the expansion of mounted `local` PersistentVolumes that an administrator has enlarged.
func (s *Volumes) expandDisks(ctx context.Context) {
	disks := map[string]source{}
	s.mu.Lock()
	for _, r := range s.records {
		if r.Driver == localDriver && r.ready && !r.Volume.ReadOnly {
			disks[r.Name] = r.source
		}
	}
	s.mu.Unlock()
	for name, src := range disks {
		if err := s.expandDisk(ctx, src); err != nil { // The next pass retries.
			s.cfg.Logger.Debug("volume expansion failed", "volume", name, "error", err)
		}
	}
}

func (s *Volumes) expandDisk(ctx context.Context, src source) error {
	claim, err := s.cfg.API.Claim(ctx, src.namespace, src.Claim)
	if err != nil {
		return err
	}
	pv, err := s.cfg.API.Volume(ctx, src.Name)
	if err != nil {
		return err
	}
	size, due := csi.PendingSize(claim, pv)
	if !due || claim.Spec.VolumeName != src.Name {
		return nil
	}
	unlock, err := s.busy.Lock(ctx, src.id())
	if err != nil {
		return err
	}
	err = s.drivers[src.Driver].Grow(ctx, src.Volume)
	unlock()
	if err != nil {
		s.cfg.Events.Event(claim, corev1.EventTypeWarning, "VolumeResizeFailed", "MountVolume.NodeExpandVolume failed for volume %q : %v", src.Name, err)
		return err
	}
	s.cfg.Events.Event(claim, corev1.EventTypeNormal, "FileSystemResizeSuccessful", "MountVolume.NodeExpandVolume succeeded for volume %q", src.Name)
	volumebinding.MarkResized(&claim.Status, size)
	return s.cfg.API.UpdateClaimStatus(ctx, claim)
}
