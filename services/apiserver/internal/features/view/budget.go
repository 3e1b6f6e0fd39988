package view

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/process/wait"
)

// The limits of one user on one server.
const (
	maxCalls = 128
	// cpuDivisor gives a user's views a fifth of a core on average.
	cpuDivisor = 5
	// The CPU time by which a user may be ahead of that average. First responses have more credit than updates,
	// so that scrolling and searching stay fast while expensive streams slow down.
	updateCredit = 2 * time.Second
	firstCredit  = 6 * time.Second
	// maxCharge is the most that one refresh costs. Only filling a cache takes longer, which serves all users
	// and must not stall the calls that follow it.
	maxCharge = time.Second
	// bytesPerSecond limits one stream, in the protobuf encoding. JSON is up to three times as large.
	bytesPerSecond = 30_000
)

// budget limits the CPU time of a user's calls.
type budget struct {
	mu sync.Mutex // held while a call computes
	// repaid is when the time spent so far averages out to the user's share.
	repaid time.Time
}

// spend runs work, which must not block, as soon as the user's debt is within credit and it has its turn.
func (b *budget) spend(ctx context.Context, credit time.Duration, turn func() (release func(), err error), work func() error) error {
	for {
		delay, err := b.try(credit, turn, work)
		if delay <= 0 {
			return err
		}
		if !wait.Sleep(ctx, delay) {
			return status.FromContextError(ctx.Err()).Err()
		}
	}
}

func (b *budget) try(credit time.Duration, turn func() (func(), error), work func() error) (wait time.Duration, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	start := time.Now()
	if b.repaid.Before(start) {
		b.repaid = start
	}
	if wait := b.repaid.Sub(start) - credit*cpuDivisor; wait > 0 {
		return wait, nil
	}
	release, err := turn()
	if err != nil {
		return 0, status.FromContextError(err).Err()
	}
	defer release()
	start = time.Now() // Waiting for other users is free.
	err = work()
	b.repaid = b.repaid.Add(min(time.Since(start), maxCharge) * cpuDivisor)
	return 0, err
}
