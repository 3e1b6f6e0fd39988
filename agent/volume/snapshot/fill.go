package snapshot

import (
	"cmp"
	"context"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/model/localvolume"
)

// Fill creates a volume from a snapshot or from another volume, as directory.Driver.Fill does.
func (m *Manager) Fill(ctx context.Context, handle string, size int64, from localvolume.Source) error {
	return m.cfg.Local.Fill(handle, size, func(dir string) error {
		request := space.Request{Kind: space.Volume, Handle: handle}
		if from.Snapshot == "" {
			return m.clone(ctx, from.Volume, dir, request)
		}
		source, release, err := m.open(from.Snapshot)
		if err != nil {
			return err
		}
		defer release()
		return m.copy(ctx, source, dir, request)
	})
}

func (m *Manager) clone(ctx context.Context, handle, dir string, request space.Request) error {
	if err := directory.CheckHandle(handle); err != nil {
		return err
	}
	t := m.newTarget(handle, dir)
	if !t.subvolume {
		return m.takeLasting(ctx, []*target{t}, request, nil)
	}
	trees, release, err := m.Capture(ctx, []string{handle})
	if err != nil {
		return err
	}
	defer release()
	err = m.copy(ctx, trees[0].Dir, dir, request)
	return cmp.Or(trees[0].Verify(ctx), err)
}

// copy copies a tree that does not change.
func (m *Manager) copy(ctx context.Context, source, dir string, request space.Request) error {
	mirror := filetree.Mirror{Source: source, Copy: dir}
	request.Bytes, request.Paths = m.growth(source, dir), []string{dir}
	return m.cfg.Space.Write(ctx, request, func(ctx context.Context) error {
		_, err := mirror.SyncFrozen(ctx)
		return err
	})
}
