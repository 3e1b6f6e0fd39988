package wait

import (
	"time"

	"github.com/musterhq/muster/internal/process/jitter"
)

// Backoff is a delay that starts at Initial and doubles up to Max. It is not safe for concurrent use.
type Backoff struct {
	Initial, Max time.Duration

	failures int
}

// Next returns the delay after another consecutive failure.
func (b *Backoff) Next() time.Duration {
	delay := Exponential(b.Initial, b.Max, b.failures)
	b.failures++
	return delay
}

// Reset makes the next delay Initial again.
func (b *Backoff) Reset() { b.failures = 0 }

// Exponential doubles initial a number of times, and returns at most limit. It does not overflow.
func Exponential(initial, limit time.Duration, doublings int) time.Duration {
	doublings = max(doublings, 0)
	if initial > limit>>doublings {
		return limit
	}
	return initial << doublings
}

// Jitter returns a random duration from d/2 to d, so that clients that failed together do not retry together.
func Jitter(d time.Duration) time.Duration {
	return d/2 + jitter.Below(d/2+1)
}

// Spread returns a random duration from d to 1.5 d, for a minimum delay that a server has given many clients.
func Spread(d time.Duration) time.Duration { return d + jitter.Below(d/2+1) }
