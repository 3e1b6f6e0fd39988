package gossip

import (
	"context"
	"maps"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// lanRoundTrip is the longest round-trip time that the normal probe interval suits.
	lanRoundTrip = 100 * time.Millisecond
	maxSlowdown  = 8
	// resting is the slowdown of a cluster with one machine, which has no failures to detect. It begins after restAfter.
	resting   = 2 * maxSlowdown
	restAfter = 10 * time.Second
	// confirmations is how many connections must be slow before gossip slows down. One may have lost a packet.
	confirmations = 3
	// speedUpAfter is how long no slow link must be seen before gossip speeds up, in addition to the time that
	// it takes to probe all members.
	speedUpAfter = 2 * time.Minute
	// measureTimeout ends a measurement before TCP retransmits a lost SYN, which would look like a slow link.
	measureTimeout = time.Second
	// maxDialTimeout keeps unreachable members from delaying a shutdown for long.
	maxDialTimeout = 2 * tcpTimeout
	// maxFailedJoins is how many members may be unreachable after a change of pace before the rest count as failed.
	maxFailedJoins = 5
)

// slowdownFor returns the factor by which memberlist's timeouts must grow for a round-trip time.
func slowdownFor(roundTrip time.Duration) int {
	factor := 1
	for factor < maxSlowdown && roundTrip > time.Duration(factor)*lanRoundTrip {
		factor *= 2
	}
	return factor
}

// instance is one memberlist. memberlist has one set of timeouts for all members and cannot change them, so a
// Pool replaces its instance when the slowest link changes. The instance is also memberlist's transport and
// ping delegate, through which it sees round-trip times.
type instance struct {
	memberlist.NodeAwareTransport
	list     *memberlist.Memberlist
	slowdown int
	tooSlow  chan string // the address of a member that seems too distant for slowdown
	started  time.Time
	needed   atomic.Int64 // when a sample last justified slowdown, as the time since started
	replaced atomic.Bool
	created  chan struct{} // closed when memberlist.Create has returned
}

// PacketCh implements memberlist.Transport. memberlist receives before it has added its own member, and a message
// about that member could then leave it marked as dead.
func (in *instance) PacketCh() <-chan *memberlist.Packet {
	<-in.created
	return in.NodeAwareTransport.PacketCh()
}

// StreamCh implements memberlist.Transport, and waits as PacketCh does.
func (in *instance) StreamCh() <-chan net.Conn {
	<-in.created
	return in.NodeAwareTransport.StreamCh()
}

// DialAddressTimeout implements memberlist.NodeAwareTransport. memberlist dials to join, to exchange state,
// and whenever a probe is late.
func (in *instance) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	start := time.Now()
	conn, err := in.NodeAwareTransport.DialAddressTimeout(to, min(timeout, maxDialTimeout))
	if took := time.Since(start); err == nil {
		in.observe(to.Addr, took)
	} else if timeout < measureTimeout && took >= timeout {
		in.suspect(to.Addr) // The member has failed, or the probe was too short for its link.
	}
	return conn, err
}

// Shutdown implements memberlist.Transport. A replaced instance leaves the sockets to its successor.
func (in *instance) Shutdown() error {
	if in.replaced.Load() {
		return nil
	}
	return in.NodeAwareTransport.Shutdown()
}

// AckPayload implements memberlist.PingDelegate.
func (*instance) AckPayload() []byte { return nil }

// NotifyPingComplete implements memberlist.PingDelegate.
func (in *instance) NotifyPingComplete(n *memberlist.Node, roundTrip time.Duration, _ []byte) {
	in.observe(n.Address(), roundTrip)
}

func (in *instance) observe(address string, roundTrip time.Duration) {
	if slowdownFor(roundTrip*3/2) >= in.slowdown { // The margin keeps a borderline link from flapping.
		in.needed.Store(int64(time.Since(in.started)))
	}
	if slowdownFor(roundTrip) > in.slowdown {
		in.suspect(address)
	}
}

// suspect requests a measurement of the link to a member.
func (in *instance) suspect(address string) {
	select {
	case in.tooSlow <- address:
	default:
	}
}

// measure returns the slowdown that the link to a member needs, and at least the current slowdown.
func (in *instance) measure(address string) int {
	slowdown := maxSlowdown
	for i := 0; i < confirmations && slowdown > in.slowdown; i++ {
		start := time.Now()
		conn, err := in.NodeAwareTransport.DialTimeout(address, measureTimeout)
		if err != nil {
			return in.slowdown
		}
		slowdown = min(slowdown, slowdownFor(time.Since(start)))
		_ = conn.Close()
	}
	return max(slowdown, in.slowdown)
}

// sufficient returns the slowdown that the recent samples justify.
func (in *instance) sufficient() int {
	cycle := time.Duration(in.list.NumMembers()*in.slowdown) * probeInterval
	if time.Since(in.started)-time.Duration(in.needed.Load()) > speedUpAfter+2*cycle {
		return max(in.slowdown/2, 1)
	}
	return in.slowdown
}

// alone reports whether no other machine has ever been a member.
func (p *Pool) alone() bool {
	select {
	case <-p.accompanied:
		return false
	default:
		return true
	}
}

// sufficient returns the slowdown that the members and their links justify.
func (p *Pool) sufficient(seedsMissing bool) int {
	rests := p.current.slowdown == resting
	switch {
	case p.alone() && !seedsMissing && (rests || time.Since(p.current.started) >= restAfter):
		return resting
	case rests:
		return 1
	}
	return p.current.sufficient()
}

// setPace replaces the instance if its slowdown differs. Other members do not notice, because the new instance
// responds to their probes immediately.
func (p *Pool) setPace(ctx context.Context, slowdown int) error {
	old := p.current
	if slowdown == old.slowdown || ctx.Err() != nil {
		return nil
	}
	if slowdown != resting && old.slowdown != resting {
		p.logger.Info("gossip timeouts adjusted to the round-trip time", "probeInterval", time.Duration(slowdown)*probeInterval)
	}
	p.mu.Lock()
	old.replaced.Store(true)
	p.unconfirmed = maps.Clone(p.members)
	maps.DeleteFunc(p.unconfirmed, func(_ string, m Member) bool { return m.State != Alive })
	p.mu.Unlock()
	_ = old.list.Shutdown() // It always returns nil.
	if err := p.start(old.NodeAwareTransport, slowdown); err != nil {
		return err
	}
	p.confirmMembers(ctx)
	return nil
}

// confirmMembers joins the members that a new instance does not know yet. One join may not reveal them all,
// because members change their pace at about the same time.
func (p *Pool) confirmMembers(ctx context.Context) {
	p.mu.Lock()
	defer p.mu.Unlock()
	failures := 0
	for name, member := range maps.Clone(p.unconfirmed) {
		if _, ok := p.unconfirmed[name]; !ok {
			continue
		}
		p.mu.Unlock()
		_, err := p.current.list.Join([]string{member.Address})
		p.mu.Lock()
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			failures++
		}
		if failures == maxFailedJoins {
			break
		}
	}
	// The new instance reports nothing about members that have failed meanwhile.
	for name, member := range p.unconfirmed {
		member.State = Failed
		p.set(name, member)
	}
}
