// Package watch reports changes to nftables, links, addresses, routes, routing rules, neighbour entries and
// forwarding settings, so that the agent can repair what other programs remove. An agent has one Watcher.
package watch

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
)

// Kind is the type of a change.
type Kind int

// The kinds of events. Routes, rules and neighbour entries are reported only when they are lost.
const (
	TableChanged     Kind = iota + 1 // anything in an nftables table, including those of iptables-nft
	LinkChanged                      // created, deleted, or different in a field of Link
	AddressAdded                     // also when the address is renewed
	AddressDeleted                   // the kernel does not report the IPv4 routes that it deletes as a result
	RouteDeleted                     // not reported for the IPv4 routes of a link that goes down
	RouteReplaced                    // the event describes the new route
	RuleDeleted                      // a policy routing rule
	NeighbourDeleted                 // an ARP, NDP or FDB entry
	SettingChanged                   // forwarding or rp_filter, of one link or of all
)

// Event is a change in the kernel.
type Event struct {
	Kind Kind
	// Table is the name of the nftables table, in any family.
	Table string
	// Link is the affected link, if there is one. With LinkChanged, Link is zero after a deletion, and Before is
	// zero after a creation.
	Link, Before Link
	// Address is that of an address event, or the start of a route's destination.
	Address netip.Addr
	// Protocol identifies the creator of a route.
	Protocol uint8
}

// Link is the state of a network interface.
type Link struct {
	Name, MAC          string
	Index, Master, MTU int
	Up                 bool // administratively
}

// On reports whether the event concerns a link with one of these names.
func (e Event) On(names ...string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return name != "" && (name == e.Link.Name || name == e.Before.Name) })
}

// Filter selects events. It runs on the Watcher's goroutines, and must not wait for a write to the kernel.
type Filter func(Event) bool

// Tables selects the changes to nftables tables with these names.
func Tables(names ...string) Filter {
	return func(e Event) bool { return e.Kind == TableChanged && slices.Contains(names, e.Table) }
}

// Watcher watches one network namespace. It is safe for concurrent use. A nil Watcher reports nothing.
type Watcher struct {
	logger  *slog.Logger
	ruleset *ruleset
	routing *routing

	mu            sync.Mutex
	subscriptions []*Subscription
}

// Open starts to record the changes in the calling thread's network namespace. Run delivers them.
func Open(logger *slog.Logger) (w *Watcher, err error) {
	w = &Watcher{logger: logger}
	if w.ruleset, err = openRuleset(w); err != nil {
		return nil, fmt.Errorf("watch nftables: %w", err)
	}
	if w.routing, err = openRouting(w); err != nil {
		return nil, errors.Join(fmt.Errorf("watch routes: %w", err), w.ruleset.file.Close())
	}
	return w, nil
}

// Run delivers events until ctx ends, and then closes the Watcher.
func (w *Watcher) Run(ctx context.Context) error {
	defer w.routing.closeHandle()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return w.ruleset.run(ctx) })
	group.Go(func() error { return w.routing.run(ctx) })
	return group.Wait()
}

// publish wakes the subscriptions that select the event.
func (w *Watcher) publish(e Event) {
	w.wake(func(s *Subscription) bool { return s.filter(e) })
}

// publishLoss wakes all subscriptions, because the kernel has dropped events.
func (w *Watcher) publishLoss() {
	w.wake(func(*Subscription) bool { return true })
}

func (w *Watcher) wake(selected func(*Subscription) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, s := range w.subscriptions {
		if selected(s) {
			s.Trigger()
		}
	}
}
