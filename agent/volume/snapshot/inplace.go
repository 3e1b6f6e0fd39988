package snapshot

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/restic/remote"
)

// inPlace returns the volumes' own directories as trees, for a disk that has no space for copies. If a pod uses
// one of the volumes, it returns noSpace. Pods may start at any time afterwards, which Verify detects.
func (m *Manager) inPlace(ctx context.Context, targets []*target, noSpace error) ([]Tree, error) {
	if pods, err := m.writers(ctx, targets); err != nil {
		return nil, err
	} else if len(pods) > 0 {
		return nil, fmt.Errorf("%w. A volume needs no copy while no pod uses it, and almost no space for it on XFS or btrfs", noSpace)
	}
	// No file is open or mapped, so every later write sets a new ctime, once the clock has advanced.
	trees := make([]Tree, len(targets))
	for i, t := range targets {
		version, err := versionOf(ctx, t.source)
		if err != nil {
			return nil, &remote.VolumeError{Handle: t.Handle, Err: fmt.Errorf("read volume %s: %w", t.Handle, err)}
		}
		trees[i] = Tree{Handle: t.Handle, Dir: t.source, Version: version, inPlace: true}
	}
	// Each tree is valid from its walk until it is verified, so all are valid now.
	now := time.Now()
	for i := range trees {
		trees[i].Time = now
	}
	if !wait.Sleep(ctx, cmp.Or(m.cfg.Settle, time.Second)) {
		return nil, ctx.Err()
	}
	m.noteResult(targets, nil)
	return trees, nil
}

// Verify returns an error if the tree may have changed since it was captured. Call it after reading the tree,
// and before relying on what was read.
func (t Tree) Verify(ctx context.Context) error {
	if t.inPlace && !hasVersion(ctx, t.Dir, t.Version) {
		var changed error = &remote.VolumeError{Handle: t.Handle, Err: fmt.Errorf("volume %s: %w", t.Handle, errNewWriter)}
		return cmp.Or(ctx.Err(), changed)
	}
	return t.Evicted()
}

// Evicted returns an error if the tree was emptied because pods needed its space. That explains a failed read.
func (t Tree) Evicted() error {
	if t.lease == nil {
		return nil
	}
	return t.lease.Err()
}
