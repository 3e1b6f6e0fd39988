package snapshot

import (
	"context"
	"errors"

	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// follower is a capture that performs the steps of a barrier.
type follower struct {
	*Manager
	barrier *barrier
	targets []*target

	// idle is true if the volumes seem unchanged. Their pods are then not paused, and the last step checks the volumes again.
	idle bool
	// misjudged is true once that check has failed.
	misjudged bool
	// complete is true while the copies show one instant, which need not be that of the other nodes.
	complete bool
}

// follow performs steps until the barrier ends, and reports whether they have completed the capture. b may be nil.
func (m *Manager) follow(ctx context.Context, targets []*target, b *barrier) (complete bool, err error) {
	f := follower{Manager: m, barrier: b, targets: targets}
	for b != nil && b.next(ctx) {
		var ok bool
		switch *b.pending {
		case volumev1.BarrierStep_BARRIER_STEP_PREPARE:
			ok, err = f.prepare(ctx)
		case volumev1.BarrierStep_BARRIER_STEP_FREEZE:
			ok, err = f.freeze(ctx)
		case volumev1.BarrierStep_BARRIER_STEP_THAW:
			ok = f.confirmIdle(ctx)
		case volumev1.BarrierStep_BARRIER_STEP_UNSPECIFIED:
		}
		b.reply(ok)
		if err != nil {
			return false, err
		}
	}
	return f.complete, nil
}

func (f *follower) prepare(ctx context.Context) (ok bool, err error) {
	var done passes
	f.complete, err = f.approach(ctx, f.targets, &done)
	if err != nil {
		return false, err
	}
	f.idle = f.complete && !f.misjudged
	pods, err := f.writers(ctx, f.targets)
	return err == nil && (f.idle || f.mayPause(done, pods)), err
}

// freeze also waits for the step that ends the pause. Its result is that of the step that is pending by then.
func (f *follower) freeze(ctx context.Context) (ok bool, err error) {
	if f.idle {
		return true, nil
	}
	pods, err := f.writers(ctx, f.targets)
	if err != nil {
		return false, err
	}
	err = f.cutPaused(ctx, f.targets, pods, func(ctx context.Context) error {
		f.barrier.reply(true)
		if err := cutAll(ctx, f.targets); err != nil {
			return err
		}
		f.barrier.next(ctx)
		return nil
	})
	f.complete = err == nil
	if errors.Is(err, errPauseLimit) || errors.Is(err, errNewWriter) {
		return false, nil // The server or converge tries again.
	}
	return f.complete, err
}

// confirmIdle is the last step without a pause. It fails if a pause has ended before the step arrived.
func (f *follower) confirmIdle(ctx context.Context) bool {
	if !f.idle {
		return false
	}
	f.misjudged = !confirmUnchanged(ctx, f.targets)
	return !f.misjudged
}
