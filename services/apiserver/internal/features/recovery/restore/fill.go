package restore

import (
	"context"
	"errors"
	"fmt"
	"maps"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/stored"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// fill restores a volume unless a node has data. The nodes are asked first, so that they do not depend on the backup.
func (s *Service) fill(ctx context.Context, view state.View, r request, j *job, to step) error {
	has, err := s.primaryHasData(ctx, r, to)
	switch {
	case err != nil:
		return err
	case has && j.sent != to.volume.UID:
		return s.keep(ctx, view, r, to)
	case has: // Only the end of the request has failed.
	case r.mayBeElsewhere(), !r.hasBackup():
		return s.search(ctx, view, r, j, to)
	default:
		err := s.transfer(ctx, r, j, to)
		if errors.Is(err, remote.ErrHasData) {
			return s.keep(ctx, view, r, to)
		}
		if err != nil {
			return err
		}
	}
	s.event(ctx, to, corev1.EventTypeNormal, "Restored", "Restored the data from the backup of "+instant.Format(r.Data.Taken.UTC()))
	s.recordOutcome(r, restored, "")
	annotations := map[string]string{plan.AnnotationRestoredFrom: r.Data.Snapshot}
	maps.Copy(annotations, r.Policy)
	r.Policy = annotations
	return s.release(ctx, r, to, r.remove())
}

func (s *Service) primaryHasData(ctx context.Context, r request, at step) (bool, error) {
	has, err := s.hasData(ctx, at.node, at.volume)
	if status.Code(err) == codes.Unavailable { // A restored Node is Ready before its machine has rejoined.
		return false, waitError("node " + at.node.Name + " does not respond: " + r.lostNodeAdvice() + " (" + oneLine(err) + ")")
	}
	if err != nil {
		return false, fmt.Errorf("node %s: %w", at.node.Name, err)
	}
	return has, nil
}

// transfer sends the backup's data to the node.
func (s *Service) transfer(ctx context.Context, r request, j *job, to step) error {
	destinations, unread := s.destinations(r.Data.Location)
	err := withSnapshot(ctx, destinations, r.Data, func(repository *restic.Repository, id restic.ID) error {
		const mebibyte = 1 << 20
		size := volumebinding.Bytes((r.Data.Size + mebibyte - 1) / mebibyte * mebibyte)
		message := fmt.Sprintf("Restoring %s from the backup of %s on node %s", size, instant.Format(r.Data.Taken.UTC()), to.node.Name)
		s.event(ctx, to, corev1.EventTypeNormal, "Restoring", message)
		volume := remote.Volume{Handle: to.volume.Spec.CSI.VolumeHandle, Repository: repository, Snapshot: id}
		return s.config.Nodes.Restore(ctx, to.node, volume, volumebinding.Size(to.volume.Spec.Capacity), func(p restic.Progress) {
			s.mu.Lock()
			defer s.mu.Unlock()
			j.bytes = p.Bytes
		})
	})
	if err != nil {
		if s.config.Failed != nil {
			s.config.Failed(ctx, r.Data, err)
		}
		return errors.Join(err, unread)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	j.sent = to.volume.UID
	return nil
}

// keep ends a request whose node has data. That data is outdated if the standby was promoted since the backup, which
// is the only way for the standby's node to have the volume's directory too.
func (s *Service) keep(ctx context.Context, view state.View, r request, at step) error {
	standby := localvolume.PlacementOf(at.volume).Standby
	if node := stored.NodeOf(view, standby); node != nil {
		promoted, err := s.becamePrimary(ctx, r, node, at.volume)
		if err != nil {
			return err
		}
		if promoted {
			former := localvolume.Former{Node: volumebinding.LocalHost(at.volume), Diverged: true}
			return s.relocate(ctx, view, at, standby, []localvolume.Former{former})
		}
	}
	message := "Node " + at.node.Name + " already has data of the volume, and keeps that data"
	if r.hasBackup() {
		message += " instead of the backup of " + instant.Format(r.Data.Taken.UTC())
	}
	s.event(ctx, at, corev1.EventTypeNormal, "RestoreSkipped", message)
	s.recordOutcome(r, exists, "the backup's data was not restored, because node "+at.node.Name+" already has data of the volume")
	return s.release(ctx, r, at, r.remove())
}
