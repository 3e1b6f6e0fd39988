package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/process/budget"
	"github.com/musterhq/muster/internal/restic/remote"
)

const (
	// maxPasses bounds the copies of changes before the pause.
	maxPasses = 8
	// maxPauses bounds the pauses of one capture.
	maxPauses = 2
	// A pass that writes less than fewBytes, and creates less than fewFiles, spends little time on that.
	fewBytes, fewFiles = 32 << 20, 100
)

var errNewWriter = errors.New("a new pod, or a process outside its pods, used the volume while it was captured; try again")

// plan makes targets show their volumes.
type plan func(context.Context, []*target) error

// plan returns the plan for a capture. Without SkipPause, the targets show one instant. b may be nil.
func (m *Manager) plan(options Options, b *barrier) plan {
	if options.SkipPause {
		return copyUnpaused
	}
	return func(ctx context.Context, targets []*target) error {
		done, err := m.follow(ctx, targets, b)
		if err != nil || done {
			return err
		}
		return m.converge(ctx, targets)
	}
}

// take runs a plan. It completes the request for the targets' space, and returns the lease, which the caller ends.
func (m *Manager) take(ctx context.Context, targets []*target, request space.Request, fill plan) (_ *space.Lease, err error) {
	defer func() {
		// These failures say nothing about backups, which may use more space.
		isModest := request.Kind == space.Spare || (request.Optional && errors.Is(err, ErrNoSpace))
		if !isModest {
			m.noteResult(targets, err)
		}
	}()
	roots := make([]fs.FileInfo, len(targets))
	for i, t := range targets {
		if roots[i], err = m.root(t); err != nil {
			return nil, &remote.VolumeError{Handle: t.Handle, Err: fmt.Errorf("volume %s: %w", t.Handle, err)}
		}
		if err := os.MkdirAll(filepath.Dir(t.Dir), 0o700); err != nil {
			return nil, err
		}
		t.Unpaused = false
		if t.Time.IsZero() && t.uploader == nil {
			request.Bytes += m.growth(t.source, t.Dir)
		}
		request.Paths = append(request.Paths, t.Dir)
	}
	lease, err := m.cfg.Space.Begin(ctx, request)
	if err != nil {
		return nil, err
	}
	err = lease.Do(func(ctx context.Context) error {
		ctx, cancel := budget.WithTime(ctx, request.Bytes)
		defer cancel()
		err := fill(ctx, targets)
		if err == nil {
			err = finishAll(ctx, targets, roots)
		}
		return budget.Explain(ctx, err)
	})
	if err != nil {
		return nil, cmp.Or(lease.End(), err)
	}
	return lease, nil
}

// root returns the directory of a volume that has its data.
func (m *Manager) root(t *target) (fs.FileInfo, error) {
	if m.cfg.Intact != nil && t.host == nil {
		if err := m.cfg.Intact(t.Handle); errors.Is(err, driver.ErrLost) {
			return nil, err
		}
	}
	root, err := os.Stat(t.source)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNoData
	}
	return root, err
}

// takeLasting is take for targets that stay.
func (m *Manager) takeLasting(ctx context.Context, targets []*target, request space.Request, b *barrier) error {
	lease, err := m.take(ctx, targets, request, m.plan(Options{}, b))
	if err != nil {
		return err
	}
	return lease.End()
}

// finishAll checks that the volumes are still those with these roots, and sets the targets' versions.
func finishAll(ctx context.Context, targets []*target, roots []fs.FileInfo) error {
	for i, t := range targets {
		// A volume is renamed before its files are deleted.
		if now, err := os.Stat(t.source); err != nil || !os.SameFile(roots[i], now) {
			t.Version = ""
			return fmt.Errorf("volume %s was deleted or replaced: %w", t.Handle, ErrNoData)
		}
		if err := t.finish(ctx); err != nil {
			return &remote.VolumeError{Handle: t.Handle, Err: fmt.Errorf("volume %s: %w", t.Handle, err)}
		}
	}
	return nil
}

// converge copies changes while the pods run until few remain, and the rest while the pods are paused.
func (m *Manager) converge(ctx context.Context, targets []*target) error {
	if len(targets) == 1 && targets[0].subvolume {
		return cutAll(ctx, targets)
	}
	var done passes
	for pauses := 0; ; {
		if idle, err := m.approach(ctx, targets, &done); idle || err != nil {
			return err
		}
		pods, err := m.writers(ctx, targets)
		if err != nil {
			return err
		}
		if err = errPauseLimit; m.mayPause(done, pods) {
			pauses++
			err = m.cutPaused(ctx, targets, pods, func(ctx context.Context) error { return cutAll(ctx, targets) })
		}
		switch busy := errors.Is(err, errPauseLimit); {
		case (busy || errors.Is(err, errNewWriter)) && pauses < maxPauses && done.count < maxPasses:
		case busy:
			return m.tooBusy(done.last)
		default:
			return err
		}
	}
}

// passes describes the copies of changes so far.
type passes struct {
	count int
	last  time.Duration
}

// approach copies changes while the pods run, until another pass would not shorten the pause. With idle, the copies are complete.
func (m *Manager) approach(ctx context.Context, targets []*target, done *passes) (idle bool, err error) {
	isUploadDue := true // Much may have changed since the last call, as while another node was preparing.
	for isReady := false; !confirmUnchanged(ctx, targets); {
		if isReady {
			return false, nil
		}
		if isUploadDue {
			if err := uploadAll(ctx, targets); err != nil {
				return false, err
			}
		}
		begin := time.Now()
		var written, created int64
		for _, t := range targets {
			stats, err := t.advance(ctx)
			if err != nil {
				return false, &remote.VolumeError{Handle: t.Handle, Err: fmt.Errorf("copy volume %s: %w", t.Handle, err)}
			}
			written += stats.Written + stats.Cloned
			created += stats.Created
		}
		took := time.Since(begin)
		isUploadDue = written >= fewBytes
		shrinks := done.count == 0 || took < done.last*3/4
		done.count++
		done.last = took
		// Such a pass has spent its time comparing busy files, which the next pass would compare again.
		onlyCompared := written < fewBytes && created < fewFiles && took < m.cfg.PauseLimit/2
		isReady = took <= m.cfg.PauseLimit/10 || onlyCompared || !shrinks || done.count >= maxPasses
	}
	return true, nil
}

// confirmUnchanged reports whether nothing has changed since the last pass. The copies then show the volumes as they are now.
func confirmUnchanged(ctx context.Context, targets []*target) bool {
	now := time.Now()
	if slices.ContainsFunc(targets, func(t *target) bool { return !t.unchanged(ctx) }) {
		return false
	}
	for _, t := range targets {
		t.Time, t.Pause = now, 0
	}
	return true
}

// mayPause is false if a pause is likely to fail, and would only disturb the pods.
func (m *Manager) mayPause(done passes, pods freezers) bool {
	return done.last < m.cfg.PauseLimit || len(pods) == 0
}

func cutAll(ctx context.Context, targets []*target) error {
	now := time.Now()
	for _, t := range targets {
		t.Time, t.Pause = now, 0
		if err := t.cut(ctx); err != nil {
			return &remote.VolumeError{Handle: t.Handle, Err: fmt.Errorf("copy volume %s: %w", t.Handle, err)}
		}
	}
	return nil
}

// cutPaused calls cut during a pause, and checks that the pause has covered all writers.
func (m *Manager) cutPaused(ctx context.Context, targets []*target, pods freezers, cut func(context.Context) error) error {
	pause, err := m.paused(ctx, pods, cut)
	if errors.Is(err, filetree.ErrChanged) {
		return errNewWriter
	}
	if err != nil {
		return err
	}
	after, err := m.writers(ctx, targets)
	if err != nil {
		return err
	}
	for uid, f := range after {
		if pods[uid] != f {
			return errNewWriter
		}
	}
	for _, t := range targets {
		t.Pause = pause
	}
	return nil
}

func (m *Manager) tooBusy(took time.Duration) error {
	advice := "Try again when the pods write less, or put the node's volumes on btrfs"
	switch m.Method() {
	case Copy:
		advice += " or XFS"
	case Subvolume:
		advice = "Try again when the pods write less. A pod needs no pause if it has a single volume that this version created"
	case Reflink:
	}
	return fmt.Errorf("%w: its pods would be paused for more than %v (the last copy of its changes took %v). %s",
		ErrTooBusy, m.cfg.PauseLimit, took.Round(time.Millisecond), advice)
}
