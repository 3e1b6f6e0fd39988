package containerd

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/errdefs"
	"github.com/moby/sys/mountinfo"
	"github.com/opencontainers/image-spec/identity"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/safedir"
)

// rootLabel protects a snapshot without a container from containerd's garbage collector.
const rootLabel = "containerd.io/gc.root"

// viewPrefix is the name prefix of the snapshots of image volumes.
const viewPrefix = "volume-"

// viewOf names the snapshot that is mounted on target.
func viewOf(target string) string {
	sum := sha256.Sum256([]byte(target))
	return viewPrefix + hex.EncodeToString(sum[:16])
}

// MountImage implements runtime.Images.
func (s *imageStore) MountImage(ctx context.Context, ref, target string) error {
	if mounted, err := mountinfo.Mounted(target); mounted || (err != nil && !errors.Is(err, os.ErrNotExist)) {
		return err
	}
	name, err := normalise(ref)
	if err != nil {
		return err
	}
	ctx = s.context(ctx)
	img, err := s.client.GetImage(ctx, name)
	if err != nil {
		return fmt.Errorf("look up image %s: %w", name, err)
	}
	layers, err := img.RootFS(ctx)
	if err != nil {
		return fmt.Errorf("inspect image %s: %w", name, err)
	}
	snapshotter, key := s.client.SnapshotService(s.cfg.Snapshotter), viewOf(target)
	mounts, err := snapshotter.View(ctx, key, identity.ChainID(layers).String(),
		snapshots.WithLabels(map[string]string{rootLabel: time.Now().UTC().Format(time.RFC3339)}))
	if errdefs.IsAlreadyExists(err) { // The host or the agent was restarted.
		mounts, err = snapshotter.Mounts(ctx, key)
	}
	if err != nil {
		return fmt.Errorf("create a snapshot view of image %s: %w", name, err)
	}
	if err := os.MkdirAll(target, 0o750); err != nil {
		return err
	}
	if err := mount.All(mounts, target); err != nil {
		return fmt.Errorf("mount image %s: %w", name, err)
	}
	// As in Kubernetes, the files can be executed. A setuid file must not give privileges on the host.
	if err := unix.Mount("", target, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY|unix.MS_NOSUID, ""); err != nil {
		return errors.Join(fmt.Errorf("mount image %s read-only: %w", name, err), safedir.Unmount(target))
	}
	return nil
}

// UnmountImage implements runtime.Images.
func (s *imageStore) UnmountImage(ctx context.Context, target string) error {
	if err := safedir.Remove(target); err != nil {
		return err
	}
	return s.removeViews(s.context(ctx), fmt.Sprintf("name==%q", viewOf(target)))
}

// removeViews removes the views of MountImage that match the filters, whether they are mounted or not. It
// searches all snapshotters, because the node may have used another one before.
func (s *imageStore) removeViews(ctx context.Context, filters ...string) error {
	names, _, err := s.snapshotters(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		snapshotter := s.client.SnapshotService(name)
		var views []string
		err := snapshotter.Walk(ctx, func(_ context.Context, info snapshots.Info) error {
			if strings.HasPrefix(info.Name, viewPrefix) {
				views = append(views, info.Name)
			}
			return nil
		}, filters...)
		if err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("list snapshots of %s: %w", name, err)
		}
		for _, view := range views {
			if err := snapshotter.Remove(ctx, view); err != nil && !errdefs.IsNotFound(err) {
				return fmt.Errorf("remove the view of an image: %w", err)
			}
		}
	}
	return nil
}
