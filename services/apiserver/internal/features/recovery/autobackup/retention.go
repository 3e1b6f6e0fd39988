package autobackup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/volumerepo"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// uploadTime is for how long after its last backup a failing volume keeps what its attempts have uploaded.
const uploadTime = 7 * 24 * time.Hour

// dropRecords deletes the records of deleted and excluded volumes, and of destinations that no server uses.
// Their snapshots stay as long as the backups that name them. A volume keeps the record of a former destination until it
// has a snapshot in a present one.
func (s *Service) dropRecords(ctx context.Context) error {
	view, err := s.latest(ctx)
	if err != nil {
		return err
	}
	handles := map[string]bool{backup.RegistryHandle: true}
	for _, v := range volumesIn(view) {
		handles[v.handle] = true
	}
	// A PVC that has lost its PersistentVolume may have no other copy. The volume's name is its handle.
	each(view, "persistentvolumeclaims", func(c *corev1.PersistentVolumeClaim) {
		if _, exists := view.Get(state.Key{Resource: "persistentvolumes", Name: c.Spec.VolumeName}); !exists {
			handles[c.Spec.VolumeName] = true
		}
	})
	inUse := func(v backup.Volume) bool { return read[destination](view, destinationKey(v.Place)).revision != 0 }
	saved := map[string]bool{}
	records := backup.AllVolumes(view)
	for _, v := range records {
		saved[v.Handle] = saved[v.Handle] || (v.Snapshot != "" && inUse(v))
	}
	for _, v := range records {
		isLastCopy := v.Snapshot != "" && !saved[v.Handle]
		if handles[v.Handle] && (inUse(v) || isLastCopy) {
			continue
		}
		if _, err := s.apply(ctx, read[backup.Volume](view, v.Key()).remove()); err != nil {
			return fmt.Errorf("delete the backup record of volume %s: %w", v.Handle, err)
		}
	}
	return nil
}

// saveInventory lists the snapshots that a backup of the view names, and counts them in the file.
func (s *Service) saveInventory(ctx context.Context, view state.View, name backup.Name, f *file) error {
	volumes := slices.DeleteFunc(backup.AllVolumes(view), func(v backup.Volume) bool {
		return v.Place != s.target().own.Place || v.Snapshot == ""
	})
	if len(volumes) == 0 {
		return nil
	}
	for _, v := range volumes {
		if v.Handle != backup.RegistryHandle {
			f.Volumes++
			f.VolumesSize += v.Size
		}
	}
	repositories, err := s.openRepositories()
	if err != nil {
		return err
	}
	defer repositories.Tree.Close()
	return repositories.SaveInventory(ctx, name, volumes)
}

// pruneVolumes removes the volume snapshots that no backup, record or pending restore names. It also finds the backups
// whose snapshots are lost.
func (s *Service) pruneVolumes(ctx context.Context, p *destination) error {
	if slices.ContainsFunc(p.Files, func(f file) bool { return f.InventoryError != "" }) {
		return nil // The snapshots of that backup are unknown until it expires.
	}
	ctx, cancel := context.WithTimeout(ctx, max(s.target().own.Every, attemptTimeout)) // The next backup waits, and then continues.
	defer cancel()
	// Servers that mount the same directory share the repositories, so all of their backups count.
	stored, err := s.target().storage.List(ctx, func(string) bool { return true })
	if err != nil {
		return err
	}
	exists := map[string]bool{}
	for _, f := range stored {
		exists[f.Name] = true
	}
	if !exists[p.last().Name] {
		return fmt.Errorf("the destination does not list the backup %s", p.last().Name)
	}
	view, err := s.latest(ctx)
	if err != nil {
		return err
	}
	keep := s.retention(view, exists)
	for _, f := range p.Files {
		if f.hasInventory() {
			keep.Backups[f.Name] = int(f.Volumes)
		}
	}
	repositories, err := s.openRepositories()
	if err != nil {
		return err
	}
	defer repositories.Tree.Close()
	lost, err := repositories.Prune(ctx, keep, func(handle string, cause error) {
		if isDamage(cause) {
			key := backup.Volume{Place: s.target().own.Place, Handle: handle}.Key()
			s.inspect(ctx, read[backup.Volume](view, key).value, cause)
		}
	})
	s.markLost(ctx, p, lost, err == nil)
	return err
}

// retention returns what pruning must keep. exists has the names of the destination's backups.
func (s *Service) retention(view state.View, exists map[string]bool) volumerepo.Retention {
	keep := volumerepo.Retention{
		Handles:   map[string]bool{},
		Snapshots: map[string]bool{},
		Empty:     map[string]bool{},
		Uploading: map[string]bool{},
		Backups:   map[string]int{},
		Expired: func(name backup.Name) bool {
			// Another server may still be writing its backup.
			finished := s.wrote(name.String()) || time.Since(name.Time) > attemptTimeout
			return finished && !exists[name.String()]
		},
	}
	if s.config.Data.Pinned != nil {
		maps.Copy(keep.Snapshots, s.config.Data.Pinned(view))
	}
	for _, v := range backup.AllVolumes(view) {
		keep.Handles[v.Handle] = true
		keep.Snapshots[v.Snapshot] = true
		keep.Snapshots[v.ConsistentSnapshot] = true
		if v.Snapshot != "" && v.Size == 0 {
			keep.Empty[v.Handle] = true
		}
		if v.Place == s.target().own.Place && v.Error != "" && time.Since(v.Taken).Abs() < uploadTime {
			keep.Uploading[v.Handle] = true
		}
	}
	return keep
}

// latest returns the state with all acknowledged writes.
func (s *Service) latest(ctx context.Context) (state.View, error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	view, err := s.config.Replica.Read(ctx)
	if err != nil {
		return view, fmt.Errorf("read the state: %w", err)
	}
	return view, nil
}
