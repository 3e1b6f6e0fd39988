// Package announce advertises load balancer IP addresses on the local network, like MetalLB's layer 2 mode:
// it responds to ARP for IPv4 and NDP for IPv6. The addresses are not assigned to any interface, so host
// processes cannot be reached at them; agent/network/proxy's rules forward their traffic to pods. After the process
// exits, nftables rules keep responding until another machine announces the address.
package announce

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/rtt"
)

const (
	// serversTimeout and nodesTimeout bound a request to the servers and to other nodes. They grow on slow links.
	serversTimeout = 2 * time.Second
	nodesTimeout   = 1200 * time.Millisecond
	// leaseMargin is how much longer a lease lasts than the slowest renewal.
	leaseMargin = 300 * time.Millisecond
	// interval is the time between lease renewals, and between calls to the Wire.
	interval = time.Second
	// burstMargin plus the lease is how long a newly acquired address is announced at every interval. The
	// previous owner may respond until its lease expires.
	burstMargin = 1500 * time.Millisecond
	// repeatInterval is how often the announcement is repeated afterwards. It stops a previous owner whose
	// agent is down and that missed the first announcements.
	repeatInterval = 10 * time.Second
)

// Wire is the machine's access to its local networks. Its methods are called from one goroutine.
type Wire interface {
	// Answer makes the machine respond for exactly these addresses until the given time. It returns the
	// problems that keep clients from reaching them.
	Answer(addresses []netip.Addr, until time.Time) ([]Problem, error)
	// Announce announces an address to the whole network.
	Announce(address netip.Addr) error
	// Retain extends the rules that an earlier process left. It is called before the first Answer.
	Retain() error
	// Close leaves responding to the kernel, which releases an address when another machine announces it.
	Close() error
}

// Problem is something that keeps clients from reaching an address.
type Problem struct {
	Address netip.Addr
	// ConflictingMAC is the MAC address of another machine that uses the address. If it is empty, the address is in
	// none of this machine's subnets.
	ConflictingMAC string
}

// Opinion is the result of polling other nodes when this node cannot reach a quorum of servers.
type Opinion struct {
	// Others is the number of nodes polled, and Answered the number that responded.
	Others, Answered int
	// Majority is true if one of those nodes reaches a quorum.
	Majority bool
}

// Keeps reports whether a node that cannot reach a quorum keeps its addresses. It does if no other node
// reaches a quorum either, because then no new owner can be assigned. If there are other nodes and none
// responds, this node is probably the one that is isolated.
func (o Opinion) Keeps() bool { return o.Others == 0 || (o.Answered > 0 && !o.Majority) }

// Config configures an Announcer.
type Config struct {
	Wire Wire
	// Synced waits until Owned is current; nil means that it already is. Until then, the node keeps the
	// addresses that its kernel responds for.
	Synced func(ctx context.Context) error
	// Owned returns the addresses that are assigned to this node. It is called after Notify.
	Owned func() []netip.Addr
	// Majority reports whether a quorum of servers responds and confirms Owned.
	Majority func(ctx context.Context) bool
	// Ask polls other nodes. It is called when Majority returns false.
	Ask func(ctx context.Context) Opinion
	// Problem is called once for each problem.
	Problem func(Problem)
	Logger  *slog.Logger
}

// Announcer responds to ARP and NDP for the addresses that this node owns.
type Announcer struct {
	cfg     Config
	changed chan struct{}
	// owns wakes the goroutine that renews the lease.
	owns  chan struct{}
	owner atomic.Bool
	// until is when the lease expires, in nanoseconds since start.
	until       atomic.Int64
	start       time.Time
	servers     rtt.Estimator // the duration of Majority
	lastOpinion *Opinion      // last logged; nil while the servers respond
}

// New returns an Announcer.
func New(cfg Config) *Announcer {
	return &Announcer{cfg: cfg, changed: make(chan struct{}, 1), owns: make(chan struct{}, 1), start: time.Now()}
}

// Notify signals that the result of Owned may have changed. It never blocks.
func (a *Announcer) Notify() { wait.Notify(a.changed) }

// Run announces addresses until ctx ends.
func (a *Announcer) Run(ctx context.Context) error {
	if a.cfg.Synced != nil {
		if !a.retain(ctx) {
			return a.cfg.Wire.Close()
		}
		a.extend(time.Now()) // The servers have just responded. Without a lease, the addresses would be dropped.
	}
	ctx, cancel := context.WithCancel(ctx)
	asked := make(chan struct{})
	go func() { defer close(asked); a.renew(ctx) }()
	defer func() { cancel(); <-asked }()
	err := a.answer(ctx)
	return errors.Join(err, a.cfg.Wire.Close())
}

// retain keeps the addresses of an earlier process until Owned is current. It returns false if ctx
// ends first.
func (a *Announcer) retain(ctx context.Context) bool {
	for ctx.Err() == nil {
		if err := a.cfg.Wire.Retain(); err != nil {
			a.cfg.Logger.Warn("load balancer address setup failed", "error", err)
		}
		round, cancel := context.WithTimeout(ctx, refresh)
		err := a.cfg.Synced(round)
		cancel()
		if err == nil {
			return true
		}
	}
	return false
}

// answer keeps the Wire in sync with the owned addresses.
func (a *Announcer) answer(ctx context.Context) error {
	var owned []netip.Addr
	since, known := map[netip.Addr]announced{}, map[Problem]bool{}
	timer := time.NewTimer(0)
	defer timer.Stop()
	a.Notify()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-a.changed:
			owned = a.cfg.Owned()
			a.owner.Store(len(owned) > 0)
			if len(owned) > 0 {
				wait.Notify(a.owns)
			}
		case <-timer.C:
		}
		now, until := time.Now(), a.start.Add(time.Duration(a.until.Load()))
		if !now.Before(until) {
			clear(since) // Announce everything again once the lease is renewed.
		}
		problems, err := a.cfg.Wire.Answer(owned, until)
		if err != nil {
			a.cfg.Logger.Warn("load balancer address setup failed", "error", err)
		}
		for _, t := range problems {
			if !known[t] {
				known[t] = true
				a.cfg.Problem(t)
			}
		}
		if now.Before(until) {
			a.announce(owned, problems, since, now)
		}
		gone := func(address netip.Addr) bool { return !slices.Contains(owned, address) }
		maps.DeleteFunc(since, func(address netip.Addr, _ announced) bool { return gone(address) })
		maps.DeleteFunc(known, func(t Problem, _ bool) bool { return gone(t.Address) })
		if len(owned) > 0 {
			timer.Reset(interval)
		}
	}
}

// announced has the times of an address's first and latest announcement.
type announced struct{ first, last time.Time }

// announce sends announcements: at every interval for new addresses, and every repeatInterval for the rest.
func (a *Announcer) announce(owned []netip.Addr, problems []Problem, since map[netip.Addr]announced, now time.Time) {
	for _, address := range owned {
		if slices.Contains(problems, Problem{Address: address}) {
			continue // The address is in no local subnet.
		}
		at, known := since[address]
		if !known {
			at.first = now
			a.cfg.Logger.Info("announcing load balancer address", "address", address)
		}
		if now.Sub(at.first) > a.lease()+burstMargin && now.Sub(at.last) < repeatInterval {
			continue
		}
		since[address] = announced{at.first, now}
		if err := a.cfg.Wire.Announce(address); err != nil {
			a.cfg.Logger.Warn("load balancer address announcement failed", "address", address, "error", err)
		}
	}
}

// renew renews the lease while the node owns an address and is allowed to respond for it.
func (a *Announcer) renew(ctx context.Context) {
	for ctx.Err() == nil {
		if !a.owner.Load() {
			wait.For(ctx, a.owns, wait.Forever)
			continue
		}
		begin := time.Now()
		if a.askServers(ctx) {
			a.lastOpinion = nil
			a.extend(begin)
		} else if a.askNodes(ctx) {
			a.extend(time.Now())
		}
		wait.Sleep(ctx, time.Until(begin.Add(interval)))
	}
}

func (a *Announcer) askServers(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, a.servers.Timeout(serversTimeout))
	defer cancel()
	start := time.Now()
	confirmed := a.cfg.Majority(ctx)
	if confirmed {
		a.servers.Observe(time.Since(start))
	}
	return confirmed
}

func (a *Announcer) askNodes(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, a.servers.Timeout(nodesTimeout))
	defer cancel()
	opinion := a.cfg.Ask(ctx)
	if a.lastOpinion == nil || opinion != *a.lastOpinion {
		a.lastOpinion = &opinion
		a.cfg.Logger.Info("no quorum of servers confirms this node's load balancer addresses", "nodesPolled", opinion.Others, "nodesResponded", opinion.Answered,
			"othersHaveQuorum", opinion.Majority, "keepingAddresses", opinion.Keeps())
	}
	return opinion.Keeps()
}

// lease returns how long a node may respond after a quorum of servers, or the other nodes, last confirmed its
// ownership. On a LAN that is 4.5 s, and another node takes over within 5 s.
func (a *Announcer) lease() time.Duration {
	return interval + a.servers.Timeout(serversTimeout) + a.servers.Timeout(nodesTimeout) + leaseMargin
}

// extend renews the lease, starting at from.
func (a *Announcer) extend(from time.Time) {
	before := a.until.Swap(int64(from.Add(a.lease()).Sub(a.start)))
	// The Wire is updated at every interval, which is too late for a lease that is about to expire.
	if before <= int64(time.Since(a.start)+2*interval) {
		a.Notify()
	}
}
