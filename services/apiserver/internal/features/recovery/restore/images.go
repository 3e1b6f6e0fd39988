package restore

import (
	"context"
	"slices"

	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry"
	"github.com/musterhq/muster/services/apiserver/internal/features/recovery/plan"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Registry is the built-in registry. Its methods block until they finish or ctx ends; see imageregistry.Registry.
type Registry interface {
	Lacking(ctx context.Context, saved imageregistry.Catalog, objects []map[string]any) (imageregistry.Catalog, error)
	Restore(ctx context.Context, images imageregistry.Catalog, from imageregistry.Snapshot) error
}

// UseRegistry makes a restore of a namespace bring back its images. It is called before Run.
func (s *Service) UseRegistry(registry Registry) { s.registry = registry }

// savedImages is what one backup has of the built-in registry.
type savedImages struct {
	catalog imageregistry.Catalog
	// data has no Snapshot if the backup has only the state.
	data backup.Volume
}

func savedImagesOf(view state.View, server string) savedImages {
	return savedImages{imageregistry.CatalogOf(view), backup.Volumes(view, server)[backup.RegistryHandle]}
}

// restoreImages brings back the images that the plan's objects name, if the registry has removed them. It precedes the
// workloads, whose pods would otherwise fail and back off.
func (n *namespace) restoreImages(ctx context.Context, p plan.Plan) error {
	if n.registry == nil || n.saved.Claim != "" {
		return nil
	}
	var objects []map[string]any
	for _, step := range slices.Concat(p.Kept, p.Steps) {
		objects = append(objects, step.Object().Object)
	}
	saved := n.images[n.saved.Backups[n.saved.Base()].Name]
	lacking, err := n.registry.Lacking(ctx, saved.catalog, objects)
	if err == nil && len(lacking) == 0 {
		return nil
	}
	out := &report{Subject: "images", State: created}
	switch {
	case err != nil:
	case saved.data.Snapshot == "":
		out.State = skipped
		out.Message = "the built-in registry no longer has " + lacking[0].Name + ", and the backup has no images: load the image again"
	case !n.dryRun:
		err = n.copyImages(ctx, lacking, saved.data)
	}
	if err != nil {
		out.State = failed
		out.Message = oneLine(err)
	}
	return n.send(out)
}

func (n *namespace) copyImages(ctx context.Context, images imageregistry.Catalog, data backup.Volume) error {
	destinations, _ := n.destinations(data.Location) // The backup was found in one of them.
	return withSnapshot(ctx, destinations, data, func(repository *restic.Repository, id restic.ID) error {
		return repository.ReadFiles(ctx, id, func(ctx context.Context, files *restic.Files) error {
			return n.registry.Restore(ctx, images, files)
		})
	})
}
