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

// repairRegularly fetches the images that this server has missed or had no space for, until ctx ends.
func (r *Registry) repairRegularly(ctx context.Context) {
	for wait.Sleep(ctx, maxCatchUpDelay) {
		_ = r.FetchMissing(ctx) // The next round tries again.
	}
}

// FetchMissing fetches the images that only other servers have. It continues after a failure, because the only
// copy of one image may be lost.
func (r *Registry) FetchMissing(ctx context.Context) error {
	view, err := r.names.read(ctx)
	if err != nil {
		return err
	}
	for _, image := range imagesIn(view) {
		if failure := r.fetchImage(ctx, target{image.Name, image.Digest.String()}); failure != nil {
			err = fmt.Errorf("fetch %s: %w", imageKey(image.Name, image.Digest), failure)
		}
	}
	return err
}

func (r *Registry) fetchImage(ctx context.Context, image target) error {
	found, err := r.manifests.get(ctx, image)
	if err != nil {
		return err
	}
	defer r.leases.pin(found.files()...)()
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
	return r.blobs.peers.blob(ctx, name, d, r.blobs.store)
}
