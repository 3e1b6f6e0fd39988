package snapshot

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/internal/linux/btrfs"
	"github.com/musterhq/muster/internal/linux/filetree"
)

// target is a tree that is being made equal to a volume: a btrfs snapshot, or a mirror.
type target struct {
	Tree
	source    string
	subvolume bool
	mirror    filetree.Mirror
	// host is set if the source is not a local volume.
	host *HostDir

	// uploader is set if the mirror is thin, and uploads counts its calls.
	uploader Uploader
	uploads  int
	// hasCopiedContent is true once a pass has written more than metadata.
	hasCopiedContent bool
}

// newHostTarget always mirrors, because the directory may be on any file system.
func (m *Manager) newHostTarget(handle string, from HostDir) *target {
	dir := m.scratch()
	return &target{
		Handle: handle, Dir: dir, source: from.Resolved, host: &from,
		mirror: filetree.Mirror{Source: from.Resolved, Copy: dir, Settle: m.cfg.Settle},
	}
}

func (m *Manager) newTarget(handle, dir string) *target {
	source := m.cfg.Local.Path(handle)
	return &target{
		Handle: handle, Dir: dir, source: source, subvolume: isSubvolume(source),
		mirror: filetree.Mirror{Source: source, Copy: dir, Settle: m.cfg.Settle},
	}
}

// advance does, while the pods run, what would otherwise make cut slow.
func (t *target) advance(ctx context.Context) (filetree.Stats, error) {
	if t.subvolume {
		return filetree.Stats{}, directory.Sync(t.source)
	}
	return t.pass(ctx, t.mirror.Sync)
}

// cut makes the tree equal to the volume. Unless that is a subvolume, nothing may write to it.
func (t *target) cut(ctx context.Context) error {
	if !t.subvolume {
		_, err := t.pass(ctx, t.mirror.SyncFrozen)
		return err
	}
	if err := errors.Join(ctx.Err(), directory.Remove(t.Dir)); err != nil {
		return err
	}
	return btrfs.Snapshot(t.source, t.Dir)
}

func (t *target) pass(ctx context.Context, sync func(context.Context) (filetree.Stats, error)) (filetree.Stats, error) {
	t.Version = ""
	if err := os.MkdirAll(t.Dir, 0o700); err != nil {
		return filetree.Stats{}, err
	}
	stats, err := sync(ctx)
	t.hasCopiedContent = t.hasCopiedContent || stats.Written > 0
	return stats, err
}

// unchanged reports whether the tree is certain to equal the volume.
func (t *target) unchanged(ctx context.Context) bool {
	same, err := t.mirror.Unchanged(ctx)
	return same && err == nil
}

// finish sets the version of a complete tree.
func (t *target) finish(ctx context.Context) (err error) {
	switch {
	case t.subvolume:
		t.Version, err = seal(ctx, t.Dir, t.Time.Add(-cmp.Or(t.mirror.Settle, subvolumeSettle)))
	case t.Version == "":
		t.Version = rand.Text()
	}
	return err
}
