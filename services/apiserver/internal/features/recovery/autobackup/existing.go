package autobackup

import (
	"context"
	"slices"
	"time"

	"github.com/musterhq/muster/services/apiserver/backup"
)

// listTimeout limits how long a destination that hangs delays its announcement.
const listTimeout = 10 * time.Second

// existing returns the cluster's backups in a destination that has no status yet, as after a restore, newest first.
func (s *Service) existing(ctx context.Context) (found []file) {
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	stored, _ := s.target().storage.List(ctx, s.ours) // The first backup reports a destination that fails.
	for _, f := range stored {
		name, _ := backup.ParseName(f.Name)
		// A file from the future would postpone the first backup.
		if name.Time.Before(time.Now()) {
			found = append(found, file{Name: f.Name, Taken: name.Time, Size: f.Size})
		}
	}
	slices.SortFunc(found, func(a, b file) int { return b.Taken.Compare(a.Taken) })
	return found[:min(len(found), maxFiles)]
}
