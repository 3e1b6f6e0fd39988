package snapshot

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/filetree"
)

// Tree is a volume's content at one instant.
//
// If an entry has the same inode, ctime, mtime and size in two trees of a volume, it has the same content. The
// reverse does not hold: after the node had to discard its copy of the volume, every inode and ctime differs.
type Tree struct {
	Handle string
	// Dir is the root of the tree. Callers must not write to it.
	Dir string
	// Time is the instant that the tree shows.
	Time time.Time
	// Pause is how long the pods were frozen.
	Pause time.Duration
	// Version identifies the content for Unchanged. It is opaque.
	Version string
	// Changes is set by CaptureChanges, unless the node does not know them.
	Changes filetree.Changes
	// Describe is set if Dir is a thin copy, which lacks the content that Options.Upload has taken.
	Describe filetree.Description
	// Unpaused is true if the tree does not show one instant, which only Options.SkipPause permits.
	Unpaused bool

	// inPlace is true if Dir is the volume itself.
	inPlace bool
	// lease is the space of a copy.
	lease *space.Lease
}

// Capture returns the content of volumes at one instant, in the order of handles. The trees are valid until
// release is called, unless Tree.Verify fails, and do not block other captures. ctx must last until then. Capture
// does not take the volumes' locks, so the caller may hold them.
func (m *Manager) Capture(ctx context.Context, handles []string) (trees []Tree, release func(), err error) {
	return m.CaptureWith(ctx, handles, Options{})
}

// CaptureChanges is like Capture, and also returns what has changed in the trees since its previous call.
// optional is space.Request.Optional.
func (m *Manager) CaptureChanges(ctx context.Context, handles []string, optional bool) (trees []Tree, release func(), err error) {
	return m.CaptureWith(ctx, handles, Options{takesChanges: true, optional: optional})
}

// HostDir is a directory or a regular file outside the volumes directory.
type HostDir struct {
	// Path is what pods mount, and Resolved is the same path without symlinks.
	Path, Resolved string
}

// Options extend a capture.
type Options struct {
	// HostDirs has the handles that stand for directories of the host.
	HostDirs map[string]HostDir
	// Barrier names the call of Synchronize that aligns the capture with those of other nodes. If there is no
	// such call, the node captures alone.
	Barrier string
	// Upload, if set, permits thin copies if full copies do not fit.
	Upload Uploader
	// SkipPause gives up the instant: the volumes are read while their pods run.
	SkipPause bool

	takesChanges, optional bool
}

// CaptureWith is Capture with options.
func (m *Manager) CaptureWith(ctx context.Context, handles []string, options Options) (trees []Tree, release func(), err error) {
	b, leave := m.barriers.join(options.Barrier)
	defer leave()
	for _, handle := range handles {
		if err := directory.CheckHandle(handle); err != nil {
			return nil, nil, err
		}
	}
	shadows, targets := make([]*shadow, len(handles)), make([]*target, len(handles))
	for i, handle := range handles {
		shadows[i] = m.hold(m.targetFor(handle, options))
		targets[i] = shadows[i].target
	}
	// With an uploader, a full copy only saves time, and is not worth the trash's space.
	request := space.Request{Kind: space.Capture, Optional: options.optional || options.Upload != nil}
	lease, err := m.update(ctx, shadows, targets, request, m.plan(options, b))
	m.measure(shadows)
	if err != nil {
		// The next attempt continues with a partial copy, if there is space for it.
		m.letGo(ctx, shadows, errors.Is(err, ErrNoSpace) || errors.Is(err, ErrNoData))
		release = func() {}
		if errors.Is(err, ErrNoSpace) && options.Upload != nil && !b.hasFrozen() {
			trees, release, err = m.captureThin(ctx, handles, options, b)
		}
		if errors.Is(err, ErrNoSpace) {
			trees, err = m.inPlace(ctx, targets, err)
		}
		return trees, release, err
	}
	for _, t := range targets {
		tree := t.Tree
		tree.lease = lease
		if options.takesChanges {
			tree.Changes = t.mirror.TakeChanges()
		}
		trees = append(trees, tree)
	}
	return trees, sync.OnceFunc(func() {
		revoked := lease.End()
		if revoked != nil && !options.optional {
			m.noteResult(targets, revoked)
		}
		m.letGo(ctx, shadows, revoked != nil)
	}), nil
}

// targetFor returns a target in a scratch directory.
func (m *Manager) targetFor(handle string, options Options) *target {
	if dir, ok := options.HostDirs[handle]; ok {
		return m.newHostTarget(handle, dir)
	}
	return m.newTarget(handle, m.scratch())
}

func (m *Manager) update(ctx context.Context, shadows []*shadow, targets []*target, request space.Request, fill plan) (*space.Lease, error) {
	for _, s := range shadows {
		s.mirroring.Lock()
		defer s.mirroring.Unlock()
	}
	return m.take(ctx, targets, request, fill)
}

// CaptureInto copies volumes at one instant to the caller's directories, and makes the copies durable. dirs maps the
// volumes' handles to paths on the volumes' disk that do not exist yet. The trees are ordered by handle, and stay until the
// caller deletes them with directory.Remove, which it must also do after an error. barrier is as in Options.
func (m *Manager) CaptureInto(ctx context.Context, dirs map[string]string, kind space.Kind, barrier string) ([]Tree, error) {
	b, leave := m.barriers.join(barrier)
	defer leave()
	var targets []*target
	for _, handle := range slices.Sorted(maps.Keys(dirs)) {
		if err := directory.CheckHandle(handle); err != nil {
			return nil, err
		}
		targets = append(targets, m.newTarget(handle, dirs[handle]))
	}
	if err := m.takeLasting(ctx, targets, space.Request{Kind: kind}, b); err != nil {
		return nil, err
	}
	var trees []Tree
	for _, t := range targets {
		if err := directory.Sync(t.Dir); err != nil {
			return nil, err
		}
		trees = append(trees, t.Tree)
	}
	return trees, nil
}

// Unchanged reports whether a volume still equals a tree, which may have been released. It pauses no pod and
// reads no file content. If in doubt, it returns false.
func (m *Manager) Unchanged(ctx context.Context, tree Tree) bool {
	if tree.Version == "" || directory.CheckHandle(tree.Handle) != nil {
		return false
	}
	if source := m.cfg.Local.Path(tree.Handle); tree.inPlace || isSubvolume(source) {
		return hasVersion(ctx, source, tree.Version)
	}
	m.mu.Lock()
	s := m.shadows[tree.Handle]
	if s != nil {
		s.used = time.Now()
	}
	m.mu.Unlock()
	if s == nil || !s.mirroring.TryLock() {
		return false
	}
	defer s.mirroring.Unlock()
	return s.Version == tree.Version && s.unchanged(ctx)
}
