package snapshot

import (
	"context"
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// barrier connects a call of Synchronize to a capture.
type barrier struct {
	// steps is closed when the server has no more.
	steps chan volumev1.BarrierStep
	// results gets one value for each step.
	results chan bool
	// left is closed when the capture has ended.
	left chan struct{}
	// pending is the step that awaits its result. It belongs to the capture.
	pending *volumev1.BarrierStep
	// frozen is true once the capture has received the step to freeze.
	frozen bool
}

// barriers has the open barriers that no capture has joined yet. The zero value is ready to use.
type barriers struct{ byID sync.Map }

// join returns a barrier, or nil. The capture calls leave when it ends.
func (all *barriers) join(id string) (_ *barrier, leave func()) {
	found, _ := all.byID.LoadAndDelete(id)
	b, ok := found.(*barrier)
	if !ok {
		return nil, func() {}
	}
	return b, func() { close(b.left) }
}

// next waits for a step, and returns false if there is none.
func (b *barrier) next(ctx context.Context) bool {
	select {
	case step, open := <-b.steps:
		if open {
			b.pending = &step
			b.frozen = b.frozen || step == volumev1.BarrierStep_BARRIER_STEP_FREEZE
		}
		return open
	case <-ctx.Done():
		return false
	}
}

// hasFrozen reports whether the server may believe that the capture has its instant. A second attempt would then
// show another instant unnoticed. b may be nil.
func (b *barrier) hasFrozen() bool { return b != nil && b.frozen }

// reply ends the pending step, if there is one. It does not block.
func (b *barrier) reply(ok bool) {
	if b.pending != nil {
		b.pending = nil
		b.results <- ok
	}
}

// Synchronize implements SnapshotService.
func (s Service) Synchronize(stream volumev1.SnapshotService_SynchronizeServer) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	id := first.GetBarrier()
	if id == "" {
		return status.Error(codes.InvalidArgument, "the first request names no barrier")
	}
	b := &barrier{steps: make(chan volumev1.BarrierStep, 1), results: make(chan bool, 1), left: make(chan struct{})}
	s.Manager.barriers.byID.Store(id, b)
	defer s.Manager.barriers.byID.CompareAndDelete(id, b)
	if err := b.relay(stream); !errors.Is(err, io.EOF) {
		return err
	}
	select {
	case <-b.left:
		return nil
	case <-stream.Context().Done():
		return toStatus(stream.Context().Err())
	}
}

// relay passes steps to the capture. It returns io.EOF when the steps or the capture have ended.
func (b *barrier) relay(stream volumev1.SnapshotService_SynchronizeServer) error {
	defer close(b.steps)
	for ok := true; ; {
		if err := stream.Send(&volumev1.SynchronizeResponse{Ok: ok}); err != nil {
			return err
		}
		request, err := stream.Recv()
		if err != nil {
			return err
		}
		b.steps <- request.GetStep() // The previous step has its result, so the buffer is empty.
		select {
		case ok = <-b.results:
		case <-b.left:
			return io.EOF
		case <-stream.Context().Done():
			return toStatus(stream.Context().Err())
		}
	}
}
