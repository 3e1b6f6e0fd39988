package imageregistry

import (
	"context"
	"errors"
	"net/http"

	"golang.org/x/sync/errgroup"
)

const (
	// maxPushed limits the replication queue. An image that does not fit is fetched when a node pulls it.
	maxPushed = 1000
	// maxReplicating limits the concurrent fetches requested from other servers.
	maxReplicating = 4
)

// pushed is an image that only this server may have.
type pushed struct {
	name string
	manifest
}

// replicatePushed replicates pushed images to the other servers until ctx ends, so that they survive the loss of this
// server.
func (r *Registry) replicatePushed(ctx context.Context) {
	for {
		select {
		case image := <-r.pushed:
			r.replicate(ctx, image)
		case <-ctx.Done():
			return
		}
	}
}

func (r *Registry) enqueue(image pushed) {
	select {
	case r.pushed <- image:
	default:
	}
}

// replicate requests each part of an image from each server. A server fetches what it lacks, even if the
// request is abandoned.
func (r *Registry) replicate(ctx context.Context, image pushed) {
	paths := []string{"/manifests/" + image.digest.String()}
	for _, part := range image.references().blobs() {
		paths = append(paths, "/blobs/"+part.Digest.String())
	}
	var group errgroup.Group
	group.SetLimit(maxReplicating)
	for _, address := range r.blobs.peers.list() {
		for _, path := range paths {
			group.Go(func() error {
				response, err := r.blobs.peers.request(ctx, http.MethodHead, address, "/v2/"+image.name+path)
				if err == nil {
					return response.Body.Close()
				}
				if ctx.Err() == nil && !errors.Is(err, errNotFound) {
					r.logger.Info("replicating the image to another server failed", "server", address, "image", image.name, "part", path, "cause", err)
				}
				return nil
			})
		}
	}
	_ = group.Wait()
}
