package imageregistry

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"

	"github.com/distribution/reference"
	"github.com/opencontainers/go-digest"

	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry/references"
	"github.com/musterhq/muster/services/apiserver/internal/features/imageregistry/unused"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// InUse returns the digests of the images that the objects of a view name. They stay while the record of a backup lists them.
func (r *Registry) InUse(view state.View) (digests []string) {
	images := imagesIn(view)
	if len(images) == 0 {
		return nil
	}
	objects := r.imageUsers.In(view, referencesTo(images))
	for _, image := range images {
		if objects.Has(image.Digest.String()) || slices.ContainsFunc(image.Tags, objects.Has) {
			digests = append(digests, image.Digest.String())
		}
	}
	slices.Sort(digests)
	return slices.Compact(digests)
}

// LastAdded returns the revision at which the newest image of a view was added.
func (*Registry) LastAdded(view state.View) (revision uint64) {
	for entry := range view.List(manifestsTable, "") {
		revision = max(revision, entry.CreateRevision)
	}
	return revision
}

// Catalog lists images of a backup.
type Catalog []unused.Image

// CatalogOf returns the images in the state of a backup.
func CatalogOf(view state.View) Catalog { return imagesIn(view) }

// Lacking returns the images of a backup that decoded objects name, and that the registry no longer has. They have only
// the tags that the objects name, and that do not exist: a restore never moves a tag.
func (r *Registry) Lacking(ctx context.Context, saved Catalog, objects []map[string]any) (lacking Catalog, err error) {
	view, err := r.names.read(ctx)
	if err != nil {
		return nil, err
	}
	wanted := referencesTo(saved)
	digests := references.Set{}
	tags := map[string]bool{}
	for _, object := range objects {
		text, _ := json.Marshal(object) // The object was decoded from JSON.
		maps.Copy(digests, wanted.In(text))
		findTags(object, tags)
	}
	stored := map[digest.Digest][]string{}
	for name, d := range listed(view) {
		stored[d] = append(stored[d], name)
	}
	for _, image := range saved {
		image.Tags = slices.DeleteFunc(slices.Clone(image.Tags), func(tag string) bool {
			_, exists := view.Get(state.Key{Resource: tagsTable, Name: image.Name + ":" + tag})
			return exists || !tags[image.Name+":"+tag]
		})
		isAvailable := slices.ContainsFunc(stored[image.Digest], func(holder string) bool { return sharesWith(holder, image.Name) })
		isGone := digests.Has(image.Digest.String()) && !isAvailable
		if isGone || len(image.Tags) > 0 {
			lacking = append(lacking, image)
		}
	}
	return lacking, nil
}

// findTags adds the images of containers and volumes that have no digest, as NAME:TAG.
func findTags(value any, tags map[string]bool) {
	switch value := value.(type) {
	case []any:
		for _, element := range value {
			findTags(element, tags)
		}
	case map[string]any:
		for key, field := range value {
			text, isText := field.(string)
			if !isText {
				findTags(field, tags)
			} else if key == "image" || key == "reference" {
				addTag(text, tags)
			}
		}
	}
}

func addTag(image string, tags map[string]bool) {
	if name, err := reference.ParseDockerRef(image); err == nil {
		tags[name.String()] = true
	}
}

// Snapshot is a backup of a registry's directory. Copy writes the file at a relative path, or returns fs.ErrNotExist.
type Snapshot interface {
	Copy(ctx context.Context, to io.Writer, file string) error
}

// Restore pushes images from a snapshot. It continues after a failure.
func (r *Registry) Restore(ctx context.Context, images Catalog, from Snapshot) error {
	var failures []error
	for _, image := range images {
		if err := r.restoreImage(ctx, image, from); err != nil {
			failures = append(failures, fmt.Errorf("restore image %s: %w", imageKey(image.Name, image.Digest), err))
		}
	}
	return errors.Join(failures...)
}

func (r *Registry) restoreImage(ctx context.Context, image unused.Image, from Snapshot) error {
	put, err := r.restoreContent(ctx, image.Name, image.Digest, from)
	if err != nil {
		return err
	}
	for _, part := range put.references().parts() {
		err := r.restoreImage(ctx, unused.Image{Name: image.Name, Digest: part}, from)
		if err != nil && !errors.Is(err, errNoManifest) { // An index may list missing images.
			return err
		}
	}
	if len(image.Tags) == 0 {
		return r.push(ctx, image.Name, "", put)
	}
	for _, tag := range image.Tags {
		if err := r.push(ctx, image.Name, tag, put); err != nil {
			return err
		}
	}
	return nil
}

var errNoManifest = errors.New("the backup lacks the image")

// restoreContent stores the blobs of a manifest, and returns the manifest.
func (r *Registry) restoreContent(ctx context.Context, name string, d digest.Digest, from Snapshot) (manifest, error) {
	var stored bytes.Buffer
	err := from.Copy(ctx, &stored, relativePath(manifestsDir, d))
	if errors.Is(err, fs.ErrNotExist) {
		err = errNoManifest
	}
	if err != nil {
		return manifest{}, err
	}
	mediaType, content, _ := bytes.Cut(stored.Bytes(), []byte("\n"))
	put, err := newManifest(content, string(mediaType), d)
	if err != nil {
		return put, err
	}
	for _, blob := range put.references().storedBlobs() {
		if err := r.leases.obtain(name, blob, func() error { return r.restoreBlob(ctx, blob, from) }); err != nil {
			return put, err
		}
	}
	return put, nil
}

func (r *Registry) restoreBlob(ctx context.Context, d digest.Digest, from Snapshot) error {
	if here, err := r.store.has(blobsDir, d); here || err != nil {
		return err
	}
	reader, writer := io.Pipe()
	taken := make(chan error, 1)
	go func() {
		err := r.blobs.store.take(reader, d)
		reader.CloseWithError(err)
		taken <- err
	}()
	writer.CloseWithError(from.Copy(ctx, writer, relativePath(blobsDir, d)))
	return <-taken
}

func relativePath(kind string, d digest.Digest) string {
	return path.Join(kind, d.Algorithm().String(), d.Encoded())
}
