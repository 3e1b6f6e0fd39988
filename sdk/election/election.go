// Package election implements leader election with a coordination.k8s.io/v1 Lease, using Kubernetes'
// semantics. The holder of an unexpired Lease is the leader. A candidate considers the Lease expired when
// it has observed no change for the lease duration on its own clock, so clocks of different machines are
// never compared.
package election

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/jitter"
	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/rtt"
	"github.com/musterhq/muster/sdk"
)

const (
	// renewReads is the least ratio of the renew deadline to the duration of a fast read. A slow renewal is a read
	// and a write, which take up to fifteen round trips together, and must survive retransmissions.
	renewReads = 50
	// maxExtendedDeadline limits the renew deadline that slow reads can cause.
	maxExtendedDeadline = 20 * time.Second
	// aloneFactor extends the renew deadline, and the time between renewals, while Config.Peers reports none.
	aloneFactor = 4
	// renewStep rounds the renewal period down, so that the elections of a process renew at the same ticks.
	renewStep = 250 * time.Millisecond
)

// Peers tells a leader whether a fast failover is possible. Alone is called for each renewal, and must not block.
type Peers interface {
	// Alone reports whether no other candidate could take over if this candidate's process failed.
	Alone() bool
}

// Config configures a candidate in a leader election.
type Config struct {
	Client *sdk.Client
	// Namespace is the namespace of the Lease. The default is kube-system.
	Namespace string
	// Name is the name of the Lease.
	Name string
	// Identity identifies this candidate and must be unique.
	Identity string
	// LeaseDuration is how long candidates wait before taking over a lease that is not renewed. The default
	// is 5 s.
	LeaseDuration time.Duration
	// RenewDeadline is how long the leader tries to renew the lease before it steps down. It must be
	// shorter than LeaseDuration; the difference is the time that the lead function has to stop. The
	// default is 3.5 s. While all reads of the lease are slow, as on a distant cluster, the leader extends
	// RenewDeadline to at most 20 s, and LeaseDuration by the same amount.
	RenewDeadline time.Duration
	// RetryPeriod is the interval between attempts to acquire the lease, and between failed renewals. The
	// default is 500 ms. After a successful renewal, the leader waits at most RetryPeriod or a quarter of
	// RenewDeadline, whichever is longer.
	RetryPeriod time.Duration
	// Peers, if not nil, lets a leader that no candidate could replace hold a longer lease: it renews a quarter as
	// often, and its RenewDeadline is four times as long. This can only delay a failover.
	Peers Peers
	// Leading, if not nil, is true while this candidate is the leader.
	Leading *atomic.Bool
	// Logger logs leadership changes. Nil disables logging.
	Logger *slog.Logger
}

type elector struct {
	Config
	log *slog.Logger
	// observed is the latest known version of the lease, and observedAt is when it was first seen.
	observed   *coordinationv1.Lease
	observedAt time.Time
	// reads measures the reads of the lease, which include the round trips between the servers.
	reads rtt.Estimator
	// deadline is when the leader steps down unless it renews the lease.
	deadline time.Time
	// fast is set if the last write of the lease succeeded so quickly that reads need not be measured.
	fast bool
	// factor is aloneFactor or 1, as of the last write of the lease.
	factor time.Duration
	// nextHeartbeat is when heartbeats replace the renewals again, after one has failed.
	nextHeartbeat time.Time
}

// renewDeadline returns RenewDeadline, extended for a slow link or a leader without peers.
func (e *elector) renewDeadline() time.Duration {
	read, _ := e.reads.RoundTrip()
	return max(e.factor*e.RenewDeadline, min(renewReads*read, maxExtendedDeadline))
}

// Run takes part in the election until ctx ends. Each time this candidate becomes the leader, Run calls
// lead with a context that is canceled when leadership is lost, and campaigns again after lead returns. If
// lead returns while the candidate is still the leader, Run releases the lease and returns lead's error.
func Run(ctx context.Context, cfg Config, lead func(ctx context.Context) error) error {
	e, err := newElector(cfg)
	if err != nil {
		return err
	}
	for {
		if !e.acquire(ctx) {
			return nil
		}
		e.log.Info("leading")
		finished, err := e.hold(ctx, lead)
		e.log.Info("no longer leading")
		if finished || ctx.Err() != nil {
			return err
		}
	}
}

func newElector(cfg Config) (*elector, error) {
	cfg.Namespace = cmp.Or(cfg.Namespace, metav1.NamespaceSystem)
	cfg.LeaseDuration = cmp.Or(cfg.LeaseDuration, 5*time.Second)
	cfg.RenewDeadline = cmp.Or(cfg.RenewDeadline, 3500*time.Millisecond)
	if cfg.RetryPeriod <= 0 {
		cfg.RetryPeriod = 500 * time.Millisecond
	}
	cfg.Logger = cmp.Or(cfg.Logger, slog.New(slog.DiscardHandler))
	if cfg.Leading == nil {
		cfg.Leading = new(atomic.Bool)
	}
	switch {
	case cfg.Client == nil || cfg.Name == "" || cfg.Identity == "":
		return nil, errors.New("election: client, name and identity are required")
	case cfg.RenewDeadline >= cfg.LeaseDuration:
		return nil, fmt.Errorf("election %s: renew deadline %s must be shorter than the lease duration %s", cfg.Name, cfg.RenewDeadline, cfg.LeaseDuration)
	case cfg.RetryPeriod >= cfg.RenewDeadline:
		return nil, fmt.Errorf("election %s: retry period %s must be shorter than the renew deadline %s", cfg.Name, cfg.RetryPeriod, cfg.RenewDeadline)
	}
	return &elector{Config: cfg, factor: 1, log: cfg.Logger.With("component", "election", "lease", cfg.Name, "identity", cfg.Identity)}, nil
}

// acquire retries until this candidate holds the lease. It returns false if ctx ends first.
func (e *elector) acquire(ctx context.Context) bool {
	var watcher sync.WaitGroup
	defer watcher.Wait()
	watching, stop := context.WithCancel(ctx)
	defer stop()
	released := make(chan struct{}, 1)
	if e.hasHeartbeats() {
		watcher.Go(func() { e.watchReleases(watching, released) })
	}
	for ctx.Err() == nil {
		tctx, cancel := context.WithTimeout(ctx, e.renewDeadline())
		held, err := e.try(tctx)
		cancel()
		if held {
			return true
		}
		if err != nil && ctx.Err() != nil && sdk.OutcomeUnknown(err) {
			e.giveUp(nil)
		}
		if err != nil && ctx.Err() == nil {
			e.log.Debug("lease not acquired", "error", err)
		}
		wait.For(ctx, released, e.retryDelay())
	}
	return false
}

// retryDelay returns the delay before the next attempt to acquire the lease. It schedules an attempt for
// the moment at which the lease expires.
func (e *elector) retryDelay() time.Duration {
	// Jitter keeps candidates from retrying in lockstep.
	jittered := e.RetryPeriod + jitter.Below(e.RetryPeriod/5+1)
	if left := time.Until(e.expiry()); left > 0 {
		return min(left, jittered)
	}
	return jittered
}

// hold runs lead and renews the lease meanwhile. finished reports whether Run should return.
func (e *elector) hold(ctx context.Context, lead func(context.Context) error) (finished bool, err error) {
	lctx, cancel := context.WithCancel(ctx)
	defer cancel()
	e.Leading.Store(true)
	done := make(chan error, 1)
	go func() { done <- lead(lctx) }()
	wait := tick.Until(e.renewPeriod())
	for {
		select {
		case err = <-done:
			e.Leading.Store(false)
			e.release()
			return ctx.Err() == nil, err
		case <-ctx.Done():
		case <-time.After(min(wait, time.Until(e.deadline))):
			var leading bool
			wait, leading = e.renew(lctx)
			if leading {
				continue
			}
		}
		// Leadership was lost or ctx ended. lead must return first.
		e.Leading.Store(false)
		cancel()
		err = <-done
		if ctx.Err() != nil {
			e.release()
			return false, err
		}
		if errors.Is(err, context.Canceled) {
			err = nil
		}
		return err != nil, err
	}
}

// renewPeriod leaves time for several attempts before the deadline. It is no shorter because each renewal
// involves every server, and renewals are most of an idle cluster's load.
func (e *elector) renewPeriod() time.Duration {
	return e.factor * max(e.RetryPeriod, (e.RenewDeadline/4).Truncate(renewStep))
}

// renew renews the lease. It returns the delay until the next renewal, and whether this candidate is still
// the leader.
func (e *elector) renew(ctx context.Context) (wait time.Duration, leading bool) {
	rctx, cancel := context.WithDeadline(ctx, e.deadline)
	defer cancel()
	// The write is conditional on the resourceVersion, so it needs no read to be safe.
	if e.fast && e.write(rctx, e.observed) == nil {
		return tick.Until(e.renewPeriod()), true
	}
	held, err := e.try(rctx)
	if held {
		return tick.Until(e.renewPeriod()), true
	}
	if err == nil {
		e.log.Warn("leader lease lost to another candidate", "holder", holder(e.observed))
		return 0, false
	}
	if time.Now().Before(e.deadline) {
		return e.RetryPeriod, true
	}
	e.log.Warn("leader lease renewal timed out", "error", err)
	return 0, false
}
