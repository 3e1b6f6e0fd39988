package autobackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/localvolume"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// The limits of backups before updates.
const (
	// updatesPerHour and maxUpdates apply to each namespace, whose editors can create any number of applications.
	updatesPerHour = 12
	maxUpdates     = 3 * localvolume.MaxCaptures
	// updateRest is how long a server leaves the lease to the other servers after such a backup.
	updateRest      = 2 * pollInterval
	updateRetention = localvolume.DefaultTrashDays * 24 * time.Hour
)

// updateBudget has the backups before updates of the last hour, including those that have failed, oldest first.
type updateBudget []spentUpdate

type spentUpdate struct {
	namespace string
	// ended is an uptime.
	ended time.Duration
}

func (b *updateBudget) spend(namespace string, uptime time.Duration) {
	*b = slices.DeleteFunc(*b, func(u spentUpdate) bool { return uptime-u.ended >= time.Hour })
	*b = append(*b, spentUpdate{namespace, uptime})
}

func (b *updateBudget) isRested(uptime time.Duration) bool {
	return len(*b) == 0 || uptime-(*b)[len(*b)-1].ended >= updateRest
}

func (b *updateBudget) check(namespace string, uptime time.Duration) error {
	spent := 0
	for _, u := range *b {
		if u.namespace == namespace && uptime-u.ended < time.Hour {
			spent++
		}
	}
	if spent >= updatesPerHour {
		return UnavailableError(fmt.Sprintf("namespace %s has had %d backups before updates within the last hour, which is the limit", namespace, spent))
	}
	return nil
}

// storedUpdate is the record of a backup from before an update.
type storedUpdate record[backup.Update]

// GetMoment implements localvolume.Capture.
func (u storedUpdate) GetMoment() *trashv1.Moment { return u.value.GetMoment() }

// pruneUpdates removes the expired and the surplus backups from before updates, and the records without a file. A file
// without a record, as after a cluster restore, only expires.
func (s *Service) pruneUpdates(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	view, err := s.latest(ctx)
	if err != nil {
		return err
	}
	listed, err := s.target().storage.List(ctx, func(name string) bool { return s.wrote(name) && !s.ours(name) })
	if err != nil {
		return err
	}
	kept := map[string]bool{}
	for _, f := range listed {
		name, _ := backup.ParseName(f.Name)
		kept[f.Name] = name.Time.After(s.clock.Cutoff(updateRetention))
	}
	byNamespace := map[string][]storedUpdate{}
	for name, r := range all[backup.Update](view, backup.UpdatesSpace) {
		if kept[name] {
			byNamespace[r.value.Namespace] = append(byNamespace[r.value.Namespace], storedUpdate(r))
		}
	}
	for _, updates := range byNamespace {
		for _, name := range surplusUpdates(updates) {
			kept[name] = false
		}
	}
	for _, f := range listed {
		if !kept[f.Name] {
			err = errors.Join(err, s.target().storage.Remove(ctx, f.Name))
		}
	}
	if err != nil {
		return err
	}
	for name, r := range all[backup.Update](view, backup.UpdatesSpace) {
		isGone := r.value.Place == s.target().own.Place && !kept[name]
		if isGone || read[destination](view, destinationKey(r.value.Place)).revision == 0 {
			_, failed := s.apply(ctx, r.remove())
			err = errors.Join(err, failed)
		}
	}
	return err
}

// surplusUpdates returns the files beyond the limits of one namespace. The application with the most files gives way.
func surplusUpdates(updates []storedUpdate) (files []string) {
	slices.SortFunc(updates, func(a, b storedUpdate) int { return cmp.Compare(a.revision, b.revision) })
	byApplication := map[string][]storedUpdate{}
	for _, u := range updates {
		name := u.GetMoment().GetApplication()
		byApplication[name] = append(byApplication[name], u)
	}
	applications := slices.Collect(maps.Values(byApplication))
	for {
		applications = slices.DeleteFunc(applications, func(own []storedUpdate) bool { return len(own) == 0 })
		slices.SortFunc(applications, func(a, b []storedUpdate) int { return cmp.Or(len(b)-len(a), cmp.Compare(a[0].revision, b[0].revision)) })
		largest := applications[0]
		if len(largest) <= localvolume.MaxCaptures && len(updates)-len(files) <= maxUpdates {
			return files
		}
		i := localvolume.LeastUseful(largest)
		files = append(files, largest[i].key.Name)
		applications[0] = slices.Delete(largest, i, i+1)
	}
}
