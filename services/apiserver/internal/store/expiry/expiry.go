// Package expiry removes old data from the store. Sweeper deletes entries whose TTL has passed, and
// CompactHistory drops old watch history. The state has no clock, so this package supplies the time.
package expiry

import (
	"context"
	"errors"
	"log/slog"
	"time"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"

	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	// interval is how often the leader sweeps, and thus how late an entry may be deleted. One log entry
	// covers the whole interval.
	interval = 10 * time.Second
	// batch limits the entries deleted per transaction, so that a backlog does not delay other writes.
	batch = 1000
	// batches limits the transactions per sweep.
	batches = 100
	// stepDelay is how long a step of the clock must last before entries expire by it. Entries do not record their
	// lifetimes, which range from a minute to years.
	stepDelay = 24 * time.Hour
	// reportedStep is the smallest step that is logged.
	reportedStep = time.Minute
)

// Replica is the part of the replicated store that Sweeper needs.
type Replica interface {
	// Apply proposes a transaction; it blocks until that is applied or ctx ends.
	Apply(ctx context.Context, tx *storev1.Transaction) (*storev1.Result, error)
	// IsLeader reports whether this member is the leader. It does not block.
	IsLeader() bool
	// Store returns the local member's state.
	Store() *state.Store
}

// Config is what New needs.
type Config struct {
	// Name of this server.
	Name    string
	Replica Replica
	// Now is the wall clock; nil is the system clock.
	Now    func() time.Time
	Logger *slog.Logger
}

// Sweeper proposes the deletion of expired entries.
type Sweeper struct {
	name    string
	replica Replica
	now     func() time.Time
	clock   *retention.Clock
	logger  *slog.Logger
	// stepped is set while a step of the clock delays expiry.
	stepped bool
}

// New returns a Sweeper; Run runs it.
func New(config Config) (*Sweeper, error) {
	if config.Replica == nil || config.Logger == nil {
		return nil, errors.New("new expiry: replica and logger are required")
	}
	if config.Now == nil {
		config.Now = time.Now
	}
	logger := config.Logger.With("component", "expiry")
	return &Sweeper{name: config.Name, replica: config.Replica, now: config.Now, clock: retention.New(config.Now), logger: logger}, nil
}

// Run deletes expired entries while this member is the leader, until ctx ends. It writes nothing while no
// entry has expired.
func (s *Sweeper) Run(ctx context.Context) error {
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		if err := s.sweep(ctx); err != nil && ctx.Err() == nil {
			s.logger.Warn("deleting expired objects failed", "error", err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		}
	}
}

// sweep deletes the entries that have expired by the local clock. It is idempotent, so two concurrent leaders
// do no harm.
func (s *Sweeper) sweep(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, interval)
	defer cancel()
	now := s.clock.Now(stepDelay)
	s.reportStep(s.now().Sub(now))
	for range batches {
		next, ok := s.replica.Store().View().NextExpiry()
		if !ok || next > now.Unix() || !s.replica.IsLeader() || s.clock.Left(time.Unix(next, 0).Add(-stepDelay), stepDelay) > 0 {
			return nil
		}
		tx := &storev1.Transaction{Expire: &storev1.Expire{UntilUnix: now.Unix(), Limit: batch}}
		if _, err := s.replica.Apply(ctx, tx); err != nil {
			return err
		}
	}
	return nil
}

// reportStep warns once about a step, while an administrator can still correct the clock without a loss.
func (s *Sweeper) reportStep(ahead time.Duration) {
	stepped := ahead >= reportedStep
	if stepped && !s.stepped {
		s.logger.Warn("the clock jumped ahead; stored data does not expire by the new time yet",
			"server", s.name, "time", s.now(), "by", ahead.Round(time.Second))
	}
	s.stepped = stepped
}
