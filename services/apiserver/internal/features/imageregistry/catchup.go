package imageregistry

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/opencontainers/go-digest"

	"github.com/musterhq/muster/internal/process/wait"
)

// The backoff of CatchUp. A new server needs a moment to learn the addresses of the others.
const (
	minCatchUpDelay = time.Second
	maxCatchUpDelay = 10 * time.Minute
)

// CatchUp fetches the images that were pushed before this server joined, or while it was down. It
// retries until the server has them all or ctx ends.
func (r *Registry) CatchUp(ctx context.Context) error {
	backoff := wait.Backoff{Initial: minCatchUpDelay, Max: maxCatchUpDelay}
	for {
		err := r.FetchMissing(ctx)
		if err == nil {
			return nil
		}
		r.logger.Debug("fetching images from other servers failed", "path", r.store.dir, "error", err)
		if !wait.Sleep(ctx, backoff.Next()) {
			return nil
		}
	}
}

// FetchMissing fetches the images that only other servers have. It continues after a failure, because the only
// copy of one image may be lost.
func (r *Registry) FetchMissing(ctx context.Context) error {
	view, err := r.names.read(ctx)
	if err != nil {
		return err
	}
	images := map[target]bool{}
	for entry := range view.List(tagsTable, "") {
		name, _, _ := cutLast(entry.Key.Name, ":")
		images[target{name: name, reference: string(entry.Value())}] = true
	}
	for entry := range view.List(manifestsTable, "") {
		name, d, _ := cutLast(entry.Key.Name, "@")
		images[target{name: name, reference: d}] = true
	}
	for image := range images {
		if failure := r.fetchImage(ctx, image); failure != nil {
			err = fmt.Errorf("fetch %s@%s: %w", image.name, image.reference, failure)
		}
	}
	return err
}

func (r *Registry) fetchImage(ctx context.Context, image target) error {
	found, err := r.manifests.get(ctx, image)
	if err != nil {
		return err
	}
	for _, part := range found.references().blobs() {
		if isStored(part) {
			err = errors.Join(err, r.fetchBlob(ctx, image.name, part.Digest))
		}
	}
	return err
}

// fetchBlob does not use blobs.ensure, whose download would delay the server's shutdown.
func (r *Registry) fetchBlob(ctx context.Context, name string, d digest.Digest) error {
	if err := d.Validate(); err != nil {
		return err
	}
	if here, err := r.store.has(blobsDir, d); here || err != nil {
		return err
	}
	return r.blobs.peers.blob(ctx, name, d, r.store)
}
