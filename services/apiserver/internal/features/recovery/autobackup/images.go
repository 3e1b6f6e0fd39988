package autobackup

import (
	"context"
	"strings"

	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// maxImageRepeats is how often one backup follows the images that are pushed while it runs.
const maxImageRepeats = 2

// Registry is the built-in registry. Its methods are safe for concurrent use.
type Registry interface {
	// Hold waits for a running sweep, and keeps all files until release is called.
	Hold() (release func())
	// InUse returns the digests of the images that the objects of a view name.
	InUse(state.View) []string
	// LastAdded returns the revision at which the newest image of a view was added.
	LastAdded(state.View) uint64
}

// UseRegistry makes backups cooperate with the collection of images. It is called before Run.
func (s *Service) UseRegistry(registry Registry) { s.config.Data.Registry = registry }

// holdImages begins a snapshot of the registry.
func (r *volumeRun) holdImages() (release func()) {
	registry := r.config.Data.Registry
	if registry == nil {
		return func() {}
	}
	r.imagesThrough = registry.LastAdded(r.config.Replica.Store().View())
	return registry.Hold()
}

// repeatImages takes another snapshot of the registry if images were pushed since its last, because the state that is
// backed up next names them. The other volumes may have taken hours.
func (r *volumeRun) repeatImages(ctx, work context.Context) error {
	registry := r.config.Data.Registry
	for range maxImageRepeats {
		view, err := r.latest(ctx)
		done, tried := r.done[backup.RegistryHandle]
		hasFailed := tried && !done
		if err != nil || registry == nil || hasFailed || !r.hasImages(view) || registry.LastAdded(view) <= r.imagesThrough {
			return err
		}
		r.update(func() {
			r.waiting = 1
			delete(r.done, backup.RegistryHandle)
		})
		if err := r.backUpBatch(ctx, work, batch{volumes: []volume{{name: registryTitle, handle: backup.RegistryHandle}}}); err != nil {
			return err
		}
	}
	return nil
}

// imagesToKeep returns the value of file.Images for a backup of a view.
func (s *Service) imagesToKeep(view state.View) string {
	saved, hasSnapshot := backup.Volumes(view, s.config.Name)[backup.RegistryHandle]
	isInterim := s.progress.Load() != nil
	isCurrent := s.backsUpVolumes() && hasSnapshot && saved.Error == "" && !isInterim
	if s.config.Data.Registry == nil || isCurrent {
		return ""
	}
	return strings.Join(s.config.Data.Registry.InUse(view), " ")
}
