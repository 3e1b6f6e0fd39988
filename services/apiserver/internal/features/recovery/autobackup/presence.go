package autobackup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
)

const (
	// presenceInterval is how often a server checks that its destination still has the backups.
	presenceInterval = 10 * time.Minute
	// presenceTimeout limits that check if a request for the status waits for it.
	presenceTimeout = 3 * time.Second
)

// watchPresence checks the backups periodically, until ctx ends.
func (s *Service) watchPresence(ctx context.Context) {
	for wait.Sleep(ctx, presenceInterval) {
		s.checkPresence(ctx)
	}
}

// checkPresence records which backups have left the destination, or have returned. It leaves a destination that cannot be
// listed to the next backup.
func (s *Service) checkPresence(ctx context.Context) {
	t := s.target()
	view := s.config.Replica.Store().View()
	p := read[destination](view, destinationKey(t.own.Place))
	isRunning := read[lease](view, leaseKey).value.Place == t.own.Place
	if view.Level() < level.DefaultProtection || len(p.value.Files) == 0 || isRunning {
		return
	}
	listed := make(chan listing, 1)
	err := bounded(ctx, t.storage, func(ctx context.Context, in storage.Storage) error {
		found, err := s.list(ctx, in, s.backsUpVolumes() && slices.ContainsFunc(p.value.Files, file.hasInventory))
		listed <- found
		return err
	})
	if err != nil {
		return
	}
	vanished, hasChanged := p.value.markMissing(<-listed)
	if !hasChanged {
		return
	}
	// This fails if an attempt has begun since the view, and so may have pruned the files.
	if _, err := s.apply(ctx, p.put()); err != nil || vanished == 0 {
		return
	}
	message := fmt.Sprintf("%d of %d backups are no longer in the destination, and Muster has not deleted them", vanished, len(p.value.Files))
	s.logger.Error("backups need attention", "place", t.own.Place, "error", message)
	s.warn(ctx, "BackupsMissing", t.own.Place+": "+message)
}

// listing is what a destination has of the backups.
type listing struct {
	files []storage.File
	// inventoried has the names of the files that have an inventory. It is nil if the inventories were not listed.
	inventoried map[string]bool
}

// list returns an empty listing for a bucket or a directory that was deleted.
func (s *Service) list(ctx context.Context, in storage.Storage, withInventories bool) (found listing, err error) {
	found.files, err = in.List(ctx, s.ours)
	if storage.IsGone(in, err) {
		return listing{}, nil
	}
	if err != nil || !withInventories {
		return found, err
	}
	tree, err := in.Tree()
	if err != nil {
		return found, err
	}
	defer tree.Close()
	found.inventoried, err = volumerepo.Set{Tree: tree, Cluster: backup.ShortID(s.config.ClusterID)}.Inventoried(ctx)
	return found, err
}

// has reports whether the destination has a backup. If pruning has found its volumes lost, the status lists it as incomplete instead.
func (l listing) has(f file) bool {
	isListed := slices.ContainsFunc(l.files, func(found storage.File) bool { return found.Name == f.Name && f.isStoredAs(found.Size) })
	needsInventory := l.inventoried != nil && f.hasInventory() && f.VolumesLost < f.Volumes
	return isListed && (l.inventoried[f.Name] || !needsInventory)
}

// markMissing compares the records with a listing, and returns how many files are newly missing.
func (p *destination) markMissing(listed listing) (vanished int, hasChanged bool) {
	for i, f := range p.Files {
		isMissing := !listed.has(f)
		if isMissing && !f.Missing {
			vanished++
		}
		hasChanged = hasChanged || isMissing != f.Missing
		p.Files[i].Missing = isMissing
	}
	return vanished, hasChanged
}

// markLost records how many volumes of each backup can no longer be restored, and reports a new loss. Unless the count is
// complete, a volume that was lost stays so.
func (s *Service) markLost(ctx context.Context, p *destination, lost map[string]int, isComplete bool) {
	if s.config.Replica.Store().View().Level() < level.DefaultProtection {
		return
	}
	affected := 0
	for i, f := range p.Files {
		count := uint32(lost[f.Name])
		if count > f.VolumesLost {
			affected++
		}
		if isComplete || count > f.VolumesLost {
			p.Files[i].VolumesLost = count
		}
	}
	if affected == 0 {
		return
	}
	place := s.target().own.Place
	message := fmt.Sprintf("%d of %d backups have lost the data of volumes: find out what deletes or damages the files in the destination", affected, len(p.Files))
	s.logger.Error("backups need attention", "place", place, "error", message)
	s.warn(ctx, "BackupsMissing", place+": "+message)
}
