package paths

import (
	"bytes"
	"cmp"
	"hash/crc32"
	"net/netip"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/transport/wgwire"
)

const (
	// sessionLifetime is WireGuard's Reject-After-Time.
	sessionLifetime = 180 * time.Second
	// suspectAfter is how long a peer may be sent to without a reply before its direct path is probed.
	suspectAfter = 2 * time.Second
	// handshakeTimeout is how long the first handshake through a relay may take.
	handshakeTimeout = 3 * time.Second
	// directHandshakeTimeout includes WireGuard's first retransmission.
	directHandshakeTimeout = 7 * time.Second
	// silenceTimeout ends a path that has a session. The receiver of one-way traffic is silent for 10 seconds, and
	// if its keepalive is lost, WireGuard starts a handshake after 15.
	silenceTimeout = 18 * time.Second
	// followerDelay lets one end of a pair act first, because two handshakes that cross both fail.
	followerDelay = 2 * time.Second
	// maxForced limits the handshakes that are forced on a silent peer. Later ones need traffic.
	maxForced = 3
	// The backoff between probes for a better path.
	minBackoff, maxBackoff = 2 * time.Second, 2 * time.Minute
)

// relay is a relay that responds, and at which this node is registered.
type relay struct {
	wgwire.RelayInfo
	address netip.AddrPort
}

// view is what the decisions about all peers have in common.
type view struct {
	now  time.Time
	self nodelink.Link
	key  wgwire.Key
	// usable is sorted by key, which unlike the address is the same for all nodes.
	usable []relay
	// relays has the addresses of all relays. settled is false until each has had time to respond.
	relays  []netip.AddrPort
	settled bool
	// fresh is true if no node has an endpoint, as on a new device.
	fresh bool
	// keepalive is the interval that keeps a NAT mapping to a peer open.
	keepalive time.Duration
}

// sample is what the device reports about a peer.
type sample struct {
	key            wgwire.Key
	endpoint       netip.AddrPort
	handshake      time.Time
	sent, received int64
}

// action is what to do about a peer.
type action struct {
	endpoint  netip.AddrPort
	keepalive time.Duration
	// reset discards the sessions, of which a relay knows only those whose handshake it forwarded.
	reset bool
	// announce sends a keepalive, or a handshake if there is no session, so that the peer adopts the path.
	announce bool
	// probe lists the addresses to try, best first.
	probe []netip.Addr
}

// peer is the state of the path to one node. Its methods do no I/O.
type peer struct {
	link nodelink.Link
	last sample
	// heard is when the peer last sent something, unanswered when it was first sent to after that, and sentTo when
	// it was last sent to.
	heard, unanswered, sentTo time.Time
	// broken is since when the relay has been unable to forward the session.
	broken time.Time
	// moves counts the resets since the peer was last heard.
	moves int
	// former is the endpoint that the device has lost. resume is true if the peer may still send on an old session.
	former netip.AddrPort
	resume bool

	probing   bool
	probed    time.Time
	reached   time.Time // the start of the last successful probe
	backoff   time.Duration
	verified  netip.Addr  // the last address that responded to a probe
	result    *netip.Addr // of a probe that has just ended; invalid if no address responded
	suspected bool        // the probe includes the current path
}

// candidates returns the addresses at which a peer may be directly reachable, best first.
func candidates(self, other nodelink.Link) []netip.Addr {
	public := func(l nodelink.Link, ip netip.Addr) bool {
		return ip.IsValid() && (ip == l.ObservedIP || ip == l.ExternalIP)
	}
	sameNAT := public(self, other.ObservedIP) || public(self, other.ExternalIP)
	var internal bool
	if other.Tunnel {
		internal = sameNAT || other.ObservedIP == other.InternalIP
	} else {
		internal = sameNAT || !self.Tunnel || !other.ExternalIP.IsValid()
	}
	var all []netip.Addr
	if internal && other.InternalIP != self.InternalIP {
		all = append(all, other.InternalIP)
	}
	all = slices.Compact(append(all, other.ExternalIP))
	return slices.DeleteFunc(all, func(ip netip.Addr) bool { return !ip.IsGlobalUnicast() })
}

func direct(ip netip.Addr) netip.AddrPort { return netip.AddrPortFrom(ip, nodelink.WireGuardPort) }

func (v *view) relayed(endpoint netip.AddrPort) bool { return slices.Contains(v.relays, endpoint) }

func (v *view) hasSession(s sample) bool { return v.now.Sub(s.handshake) < sessionLifetime }

// delay returns how much later than the peer this node acts.
func (v *view) delay(s sample) time.Duration {
	if bytes.Compare(v.key[:], s.key[:]) > 0 {
		return followerDelay
	}
	return 0
}

// pick returns the relay that both ends of a pair choose, or the next one after each failure.
func (v *view) pick(other wgwire.Key, failures int) netip.AddrPort {
	for i := range other {
		other[i] ^= v.key[i]
	}
	return v.usable[(int(crc32.ChecksumIEEE(other[:])>>8)+failures)%len(v.usable)].address
}

// decide updates the state from a sample, and returns what to do.
func (p *peer) decide(v *view, link nodelink.Link, s sample) action {
	if !s.endpoint.IsValid() && p.last.endpoint.IsValid() {
		p.former, p.resume = p.last.endpoint, v.hasSession(p.last)
	}
	p.observe(v, link, s)
	addresses := candidates(v.self, link)
	a := p.choose(v, addresses)
	if a.reset {
		p.last.sent, p.last.received, p.unanswered, p.broken = 0, 0, time.Time{}, time.Time{}
		p.moves++
	}
	p.last.endpoint, p.result = a.endpoint, nil
	a.probe = p.nextProbe(v, addresses)
	sameLAN := link.Tunnel && a.endpoint.Addr() == link.InternalIP && link.ObservedIP != link.InternalIP
	if v.self.Tunnel && a.endpoint.IsValid() && !v.relayed(a.endpoint) && !sameLAN {
		a.keepalive = v.keepalive
	}
	return a
}

func (p *peer) observe(v *view, link nodelink.Link, s sample) {
	// The counters of a peer that an earlier agent configured say nothing about the last second.
	inherited := p.last.key == wgwire.Key{} && s.received > 0
	if s.key != p.last.key || s.sent < p.last.sent || s.received < p.last.received {
		p.last, p.unanswered = sample{}, time.Time{}
	}
	switch {
	case s.received > p.last.received && v.hasSession(s):
		p.heard, p.unanswered, p.moves = v.now, time.Time{}, 0
	case s.sent-p.last.sent > wgwire.KeepaliveSize && !inherited: // Keepalives get no reply.
		p.unanswered, p.sentTo = cmp.Or(p.unanswered, v.now), v.now
	}
	if link != p.link {
		p.backoff = 0
	}
	p.link, p.last = link, s
}

// silence returns how long the peer has been sent to without a reply.
func (p *peer) silence(v *view) time.Duration {
	if p.unanswered.IsZero() {
		return 0
	}
	return v.now.Sub(p.unanswered)
}

func (p *peer) choose(v *view, addresses []netip.Addr) action {
	s := p.last
	// Without a successful probe, a direct path is assumed only to an address that is meant to be reachable.
	var assumed netip.AddrPort
	if len(addresses) > 0 && (!p.link.Tunnel || p.link.ExternalIP.IsValid()) {
		assumed = direct(addresses[len(addresses)-1])
	}
	reached := p.result != nil && p.result.IsValid()
	switch {
	case reached && s.endpoint.IsValid() && (*p.result != s.endpoint.Addr() || v.relayed(s.endpoint)):
		// Each packet that is still on the old path would move the endpoint back, unless its session is gone.
		busy := v.now.Sub(p.heard) < suspectAfter || !p.unanswered.IsZero()
		return action{endpoint: direct(*p.result), reset: busy, announce: busy || v.hasSession(s)}
	case reached && !v.hasSession(s) && p.silence(v) >= suspectAfter+v.delay(s) && p.moves < maxForced:
		// The path works, so the handshake was lost or has crossed the peer's.
		return action{endpoint: s.endpoint, reset: true, announce: true}
	case !s.endpoint.IsValid():
		return p.start(v, assumed)
	case !p.failed(v):
		return action{endpoint: s.endpoint}
	case len(v.usable) > 0:
		active := v.hasSession(s) || !p.unanswered.IsZero()
		if !active {
			return action{endpoint: v.pick(s.key, 0)}
		}
		return action{endpoint: v.pick(s.key, p.moves), reset: true, announce: p.moves < maxForced}
	case assumed.IsValid() && v.relayed(s.endpoint):
		return action{endpoint: assumed}
	}
	return action{endpoint: s.endpoint}
}

// start chooses the path to a peer that has no endpoint, because the peer, its key or the device is new.
func (p *peer) start(v *view, assumed netip.AddrPort) action {
	endpoint := cmp.Or(p.former, assumed)
	if !endpoint.IsValid() || v.relayed(endpoint) {
		if len(v.usable) == 0 && !(v.settled && assumed.IsValid()) {
			return action{}
		}
		endpoint = assumed
		if len(v.usable) > 0 {
			endpoint = v.pick(p.last.key, 0)
		}
	}
	a := action{endpoint: endpoint, reset: true, announce: p.resume}
	p.former, p.resume = netip.AddrPort{}, false
	return a
}

// failed reports whether the current path must be given up.
func (p *peer) failed(v *view) bool {
	s, delay := p.last, v.delay(p.last)
	timeout := silenceTimeout
	if !v.relayed(s.endpoint) {
		p.broken = time.Time{}
		if !v.hasSession(s) {
			timeout = directHandshakeTimeout
		}
		unreachable := p.result != nil && !p.result.IsValid() && p.suspected && p.silence(v) >= suspectAfter
		return unreachable || p.silence(v) >= timeout+delay
	}
	i := slices.IndexFunc(v.usable, func(r relay) bool { return r.address == s.endpoint })
	lost := i < 0 && v.settled && p.heard != v.now
	restarted := i >= 0 && v.hasSession(s) && s.handshake.Before(v.usable[i].Started)
	if lost || restarted {
		if p.broken.IsZero() {
			p.broken = v.now
		}
		return v.now.Sub(p.broken) >= delay
	}
	p.broken = time.Time{}
	if !v.hasSession(s) {
		timeout = min(handshakeTimeout*time.Duration(max(p.moves, 1)), silenceTimeout)
	}
	return p.silence(v) >= timeout+delay
}

// nextProbe returns the addresses to probe now: all if the path is silent, and otherwise the better ones.
func (p *peer) nextProbe(v *view, addresses []netip.Addr) []netip.Addr {
	if p.probing {
		return nil
	}
	ip, relayed, since := p.last.endpoint.Addr(), v.relayed(p.last.endpoint), v.now.Sub(p.probed)
	rank := slices.Index(addresses, ip)
	silent := p.silence(v) >= suspectAfter+v.delay(p.last)
	if v.hasSession(p.last) {
		// A node responds to 50 probes per second in all, so needless probes would make others fail. The last packet
		// of an exchange gets no reply, and one-way traffic needs only one probe.
		silent = silent && p.sentTo.After(p.unanswered) && !p.reached.After(p.unanswered)
	}
	// A firewall in front of a tunnelled peer may drop probes although the path that the peer opened works.
	p.suspected = !relayed && silent && ip.IsValid() && (ip == p.verified || (rank >= 0 && !p.link.Tunnel))
	switch {
	case p.suspected && since >= suspectAfter:
		if rank < 0 {
			return append(addresses, ip)
		}
		return addresses
	case since < p.backoff+v.delay(p.last):
		return nil
	case relayed || rank < 0:
		return addresses
	case rank == 0 && since > maxBackoff:
		p.backoff = 0
	}
	return addresses[:rank]
}

// startProbe records that the probe which decide asked for is running.
func (p *peer) startProbe(now time.Time) {
	p.probing, p.probed = true, now
	if !p.suspected {
		p.backoff = min(max(2*p.backoff, minBackoff), maxBackoff)
	}
}

// endProbe records the best address that responded, or the zero address.
func (p *peer) endProbe(best netip.Addr) {
	p.probing, p.result = false, &best
	if best.IsValid() {
		p.verified, p.reached = best, p.probed
	}
}
