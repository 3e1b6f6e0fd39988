package containerd

import (
	"context"
	"fmt"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/errdefs"
)

// withSnapshot creates the container's snapshot, mapped to the pod's user namespace if it has one.
func withSnapshot(s sandboxRecord, id string, img client.Image) client.NewContainerOpts {
	ids := s.userMappings()
	if ids == nil {
		return client.WithNewSnapshot(id, img)
	}
	return retryIfCollected(client.WithNewSnapshot(id, img, client.WithUserNSRemapperLabels(ids, ids)))
}

// replaceStale removes the snapshot that an interrupted call has left, if prepare finds one.
func replaceStale(id string, prepare client.NewContainerOpts) client.NewContainerOpts {
	return func(ctx context.Context, c *client.Client, ctr *containers.Container) error {
		if err := prepare(ctx, c, ctr); !errdefs.IsAlreadyExists(err) {
			return err
		}
		if err := c.SnapshotService(ctr.Snapshotter).Remove(ctx, id); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("remove stale snapshot: %w", err)
		}
		return prepare(ctx, c, ctr)
	}
}

// retryIfCollected works around a race in containerd's client. Without ID-mapped mounts, the client makes a
// chowned copy of the image. It reuses an earlier container's copy without leasing it, so the garbage
// collector can remove the copy at that moment. The second attempt creates a new, leased copy.
func retryIfCollected(prepare client.NewContainerOpts) client.NewContainerOpts {
	return func(ctx context.Context, c *client.Client, ctr *containers.Container) error {
		if err := prepare(ctx, c, ctr); !errdefs.IsNotFound(err) {
			return err
		}
		return prepare(ctx, c, ctr)
	}
}
