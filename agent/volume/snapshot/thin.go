package snapshot

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"

	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/process/budget"
	"github.com/musterhq/muster/internal/restic/remote"
)

// maxUploads bounds the uploads of a volume in one capture. Each ends with two small files, of which a server accepts few.
const maxUploads = 16

// Uploader calls pass with the receiver of a volume's content. If it returns nil, the receiver keeps what it has taken
// for as long as the capture's trees are in use.
type Uploader func(ctx context.Context, handle string, pass func(context.Context, filetree.Receiver) error) error

// captureThin captures volumes whose copies do not fit. The thin copies are temporary, because the receiver may delete
// their content afterwards.
func (m *Manager) captureThin(ctx context.Context, handles []string, options Options, b *barrier) (trees []Tree, release func(), err error) {
	memory := budget.Open(ctx)
	shadows := make([]*shadow, len(handles))
	targets := make([]*target, len(handles))
	for i, handle := range handles {
		t := m.targetFor(handle, options)
		if !t.subvolume {
			t.uploader = options.Upload
			t.mirror.Thin = filetree.NewThin(memory)
			t.Describe = t.mirror.Describe
		}
		targets[i] = t
		shadows[i] = &shadow{target: t}
	}
	discard := func() {
		m.letGo(ctx, shadows, true)
		memory.Close()
	}
	m.noteResult(targets, nil) // The lack of space for full copies is no problem yet.
	lease, err := m.take(ctx, targets, space.Request{Kind: space.Capture}, m.plan(options, b))
	if err != nil {
		discard()
		if errors.Is(err, ErrNoSpace) && slices.ContainsFunc(targets, func(t *target) bool { return t.hasCopiedContent }) {
			err = fmt.Errorf("%w: its changes do not fit on the disk: %w", ErrTooBusy, err)
		}
		return nil, func() {}, err
	}
	for _, t := range targets {
		tree := t.Tree
		tree.lease = lease
		trees = append(trees, tree)
	}
	return trees, sync.OnceFunc(func() {
		if revoked := lease.End(); revoked != nil {
			m.noteResult(targets, revoked)
		}
		discard()
	}), nil
}

// uploadAll passes the changes of thin targets to their receivers, until another round would not leave less to copy.
func uploadAll(ctx context.Context, targets []*target) error {
	for previous := int64(math.MaxInt64); ; {
		var uploaded int64
		for _, t := range targets {
			stats, err := t.upload(ctx)
			if err != nil {
				return &remote.VolumeError{Handle: t.Handle, Err: fmt.Errorf("upload volume %s: %w", t.Handle, err)}
			}
			uploaded += stats.Uploaded
		}
		if uploaded < fewBytes || uploaded > previous/4*3 {
			return nil
		}
		previous = uploaded
	}
}

// upload does nothing unless the target is thin.
func (t *target) upload(ctx context.Context) (stats filetree.Stats, err error) {
	if t.uploader == nil || t.uploads == maxUploads {
		return stats, nil
	}
	t.uploads++
	err = t.uploader(ctx, t.Handle, func(ctx context.Context, to filetree.Receiver) (err error) {
		stats, err = t.pass(ctx, func(ctx context.Context) (filetree.Stats, error) { return t.mirror.Upload(ctx, to) })
		return err
	})
	return stats, err
}
