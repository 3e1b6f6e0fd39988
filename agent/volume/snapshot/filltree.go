package snapshot

import (
	"context"

	"github.com/musterhq/muster/agent/volume/space"
)

// FillFrom is Fill for a tree on the volumes' disk that does not change. find returns the tree, or fails once its deletion
// has begun.
func (m *Manager) FillFrom(ctx context.Context, handle string, size int64, find func() (string, error)) error {
	return m.cfg.Local.Fill(handle, size, func(dir string) error {
		source, err := find()
		if err != nil {
			return err
		}
		if err := m.copy(ctx, source, dir, space.Request{Kind: space.Volume, Handle: handle}); err != nil {
			return err
		}
		_, err = find()
		return err
	})
}
