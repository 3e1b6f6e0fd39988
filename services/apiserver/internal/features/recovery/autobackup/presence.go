package autobackup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

const (
	// presenceInterval is how often a server checks that its destination still has the backups.
	presenceInterval = 10 * time.Minute
	// presenceTimeout limits that check. A request for the status waits for it.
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
	ctx, cancel := context.WithTimeout(ctx, presenceTimeout)
	defer cancel()
	t := s.target()
	view := s.config.Replica.Store().View()
	p := read[destination](view, destinationKey(t.own.Place))
	isRunning := read[lease](view, leaseKey).value.Place == t.own.Place
	if view.Level() < level.DefaultProtection || len(p.value.Files) == 0 || isRunning {
		return
	}
	listed := make(chan []storage.File, 1)
	err := bounded(ctx, t.storage, func(ctx context.Context, in storage.Storage) error {
		files, err := in.List(ctx, s.ours)
		listed <- files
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

// markMissing compares the records with a listing, and returns how many files are newly missing.
func (p *destination) markMissing(listed []storage.File) (vanished int, hasChanged bool) {
	for i, f := range p.Files {
		isMissing := !slices.ContainsFunc(listed, func(found storage.File) bool { return found.Name == f.Name })
		if isMissing && !f.Missing {
			vanished++
		}
		hasChanged = hasChanged || isMissing != f.Missing
		p.Files[i].Missing = isMissing
	}
	return vanished, hasChanged
}
