package watch

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

// Another program may undo each repair immediately. Repairs therefore have a budget: each costs minCost, or
// costFactor times its duration, and they wait once their costs are more than burst ahead of the clock.
const (
	minCost    = time.Second
	costFactor = 10
	maxCost    = 10 * time.Second
	burst      = 20 * time.Second
)

// A failed repair is retried with backoff, or after the next event.
const minBackoff, maxBackoff = 250 * time.Millisecond, 2 * time.Second

// settle lets a command such as "ip route flush" finish, and lets urgent repairs go first.
const settle = 30 * time.Millisecond

// Subscription runs a repair after the events that it selects.
type Subscription struct {
	// Urgent starts the repair before those of other subscriptions. Set it before Run.
	Urgent bool

	name    string
	filter  Filter
	watcher *Watcher
	logger  *slog.Logger
	due     chan struct{}
}

// Subscribe selects events from now on. The name identifies the repaired object in the log. Subscribe before
// you first write to the kernel, and then call Run.
func (w *Watcher) Subscribe(name string, filter Filter) *Subscription {
	s := &Subscription{name: name, filter: filter, watcher: w, logger: slog.New(slog.DiscardHandler), due: make(chan struct{}, 1)}
	if w == nil {
		return s
	}
	s.logger = w.logger
	w.mu.Lock()
	defer w.mu.Unlock()
	w.subscriptions = append(w.subscriptions, s)
	return s
}

// Trigger requests a repair without an event. It never blocks.
func (s *Subscription) Trigger() { wait.Notify(s.due) }

// Run calls repair once after any number of selected events, and after the kernel has dropped events, until
// ctx ends. It logs and retries failures. If nothing is wrong, repair must cause no selected event.
func (s *Subscription) Run(ctx context.Context, repair func() error) {
	defer s.cancel()
	spent := time.Now()
	backoff := wait.Backoff{Initial: minBackoff, Max: maxBackoff}
	retry := wait.Forever
	for wait.For(ctx, s.due, retry) && ctx.Err() == nil {
		delay := time.Until(spent) - burst
		if !s.Urgent {
			delay = max(delay, settle)
		}
		if !wait.Sleep(ctx, delay) {
			return
		}
		select {
		case <-s.due: // This repair covers it.
		default:
		}
		start := time.Now()
		err := repair()
		if spent.Before(start) {
			spent = start
		}
		spent = spent.Add(min(max(minCost, costFactor*time.Since(start)), maxCost))
		if err == nil {
			backoff.Reset()
			retry = wait.Forever
			continue
		}
		if retry == wait.Forever && ctx.Err() == nil {
			s.logger.Warn("repairing the node's network configuration failed; retrying", "name", s.name, "error", err)
		}
		retry = backoff.Next()
	}
}

func (s *Subscription) cancel() {
	if w := s.watcher; w != nil {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.subscriptions = slices.DeleteFunc(w.subscriptions, func(other *Subscription) bool { return other == s })
	}
}
