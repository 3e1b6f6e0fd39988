package replica

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/transport/rtt"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

const (
	// measureInterval is how often the round-trip time to each member is measured.
	measureInterval = 5 * time.Second
	// firstSamples is how often a new link is measured while it seems slow. A member that starts is busy.
	firstSamples = 8
	// soleLease is the lease of a leader without other members. Raft wakes up to check the lease even then.
	// A running timer cannot be shortened, so the first check after a member joins can be this late.
	soleLease = 2 * time.Second
)

// latency measures the round-trip times to the other members, and extends Raft's timeouts on slow links.
type latency struct {
	replica *Replica
	config  *atomic.Value // holds the raft.Config in use

	mu    sync.Mutex
	links map[string]*link // by address
	// voters and members are the longest round-trip times to a voter and to any member.
	voters, members time.Duration
}

// link is the path to another member.
type link struct {
	rtt.Estimator
	measuring atomic.Bool
}

// newLatency locates Raft's configuration by reflection, because ReloadConfig of hashicorp/raft 1.8.0 cannot
// change the leader lease. Raft loads the configuration atomically for each use.
func newLatency(r *Replica) (*latency, error) {
	field := reflect.ValueOf(r.raft).Elem().FieldByName("conf")
	if !field.IsValid() || field.Type() != reflect.TypeFor[atomic.Value]() {
		return nil, errors.New("this version of hashicorp/raft stores its configuration differently")
	}
	return &latency{replica: r, config: (*atomic.Value)(field.Addr().UnsafePointer()), links: map[string]*link{}}, nil
}

// ReadTimeout returns how long Read may take while there is a quorum, given that time on a LAN. A read needs
// the links from this member to the leader, and from the leader to a quorum.
func (r *Replica) ReadTimeout(lan time.Duration) time.Duration {
	r.latency.mu.Lock()
	defer r.latency.mu.Unlock()
	return rtt.Timeout(2*r.latency.voters, lan)
}

// timeout returns the timeout for a request to any member, given the timeout on a LAN.
func (l *latency) timeout(lan time.Duration) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return rtt.Timeout(l.members, lan)
}

func (l *latency) run(ctx context.Context) error {
	var measuring sync.WaitGroup
	defer measuring.Wait()
	r := l.replica
	settled := false // neither the leader nor the members changed in the last interval
	for {
		leaderChanged, membersChanged := r.leaders.change(), r.membersChanged.Changed()
		links := l.update()
		for address, k := range links {
			if !k.measuring.Swap(true) {
				measuring.Go(func() { l.measure(ctx, address, k) })
			}
		}
		var again <-chan time.Time
		if settled && len(links) == 0 && r.IsLeader() {
			l.configure(func(c *raft.Config) { c.LeaderLeaseTimeout = max(soleLease, r.config.Timing.Lease) })
		} else {
			again = time.After(measureInterval)
		}
		settled = false
		select {
		case <-leaderChanged:
		case <-membersChanged:
		case <-again:
			settled = true
		case <-ctx.Done():
			return nil
		}
	}
}

// measure times a status request. If the link has become slower, it repeats the request until the estimate
// has followed.
func (l *latency) measure(ctx context.Context, address string, k *link) {
	defer k.measuring.Store(false)
	client, err := l.replica.peers.client(address)
	if err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, rtt.Max)
	defer cancel()
	request := func() bool {
		_, err := client.Status(ctx, &clusterv1.StatusRequest{}, grpc.WaitForReady(true))
		return err == nil
	}
	// The first request includes the wait for a connection, and there is no other sample to outweigh it.
	_, known := k.RoundTrip()
	if !known && !request() {
		return
	}
	lan := l.replica.config.Timing.Lease
	for samples, start := 1, time.Now(); request(); samples, start = samples+1, time.Now() {
		sample := time.Since(start)
		k.Observe(sample)
		l.update()
		unconfirmed := !known && samples < firstSamples && k.Timeout(lan) > lan
		if !unconfirmed && rtt.Timeout(sample/2, lan) <= k.Timeout(lan) {
			return
		}
	}
}

// update follows the membership, applies the estimates to Raft, and returns the current links.
func (l *latency) update() map[string]*link {
	l.mu.Lock()
	defer l.mu.Unlock()
	r := l.replica
	others := slices.DeleteFunc(r.Members(), func(m Member) bool { return m.ID == r.config.ID })
	before := l.links
	l.links, l.voters, l.members = map[string]*link{}, 0, 0
	for _, m := range others {
		k := before[m.Address]
		if k == nil {
			k = new(link)
		}
		l.links[m.Address] = k
		roundTrip, _ := k.RoundTrip()
		l.members = max(l.members, roundTrip)
		if m.Voter {
			l.voters = max(l.voters, roundTrip)
		}
	}
	l.apply()
	return maps.Clone(l.links)
}

// apply sets Raft's timeouts. The caller holds the lock, which guards all changes of Raft's configuration.
func (l *latency) apply() {
	r, lan := l.replica, l.replica.config.Timing
	timeouts := r.raft.ReloadableConfig()
	timeouts.HeartbeatTimeout = rtt.Timeout(l.voters, lan.Heartbeat)
	timeouts.ElectionTimeout = rtt.Timeout(l.voters, lan.Election)
	// Only ReloadConfig shortens the timers that are running. It rejects a lease above the heartbeat timeout.
	l.setLease(rtt.Timeout(l.voters, lan.Lease))
	if err := r.raft.ReloadConfig(timeouts); err != nil {
		r.fail(fmt.Errorf("set raft timeouts: %w", err))
	}
	// The lease includes non-voters, because a promotion takes effect before it is announced.
	l.setLease(rtt.Timeout(l.members, lan.Lease))
}

// configure changes Raft's configuration. Timeouts last only until the next update.
func (l *latency) configure(change func(*raft.Config)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	config := l.config.Load().(raft.Config)
	change(&config)
	l.config.Store(config)
}

func (l *latency) setLease(lease time.Duration) {
	config := l.config.Load().(raft.Config)
	config.LeaderLeaseTimeout = lease
	l.config.Store(config)
}
