package paths

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/wgwire"
)

const (
	// relayTimeout is how long a relay may leave its probes unanswered.
	relayTimeout = 4 * time.Second
	// relayKeepalive keeps a node without NAT registered.
	relayKeepalive = 10 * time.Second
	// maxRegisterBackoff limits the delay between forced handshakes with a relay.
	maxRegisterBackoff = 30 * time.Second
)

// relayMonitor follows one server's relay.
type relayMonitor struct {
	stop    context.CancelFunc
	created time.Time
	contact atomic.Pointer[contact]

	// Only Run uses these fields. key is this node's key at the last registration.
	key       wgwire.Key
	attempted time.Time
	backoff   time.Duration
}

// contact is a relay's last reply. Before the first reply, it has only the address.
type contact struct {
	relay
	at time.Time
}

// monitorRelays starts and stops monitors as servers join and leave.
func (m *Manager) monitorRelays(ctx context.Context) {
	current := map[string]bool{}
	for _, server := range m.cfg.Servers() {
		host, _, err := net.SplitHostPort(server)
		if err != nil {
			host = server
		}
		address := net.JoinHostPort(host, strconv.Itoa(nodelink.RelayPort))
		current[address] = true
		if m.relays[address] == nil {
			ctx, stop := context.WithCancel(ctx)
			r := &relayMonitor{stop: stop, created: time.Now()}
			literal, _ := netip.ParseAddrPort(address) // A host name is resolved by the monitor.
			r.contact.Store(&contact{address: literal})
			m.relays[address] = r
			m.tasks.Go(func() { m.monitor(ctx, r, address) })
		}
	}
	for address, r := range m.relays {
		if !current[address] {
			r.stop()
			delete(m.relays, address)
		}
	}
}

// monitor probes a relay until ctx ends. It opens a new socket after a failure, because the node's or the
// server's address may have changed.
func (m *Manager) monitor(ctx context.Context, r *relayMonitor, address string) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	tick := func() bool { return wait.For(ctx, ticker.C, wait.Forever) }
	for {
		if conn, err := m.cfg.Dial(ctx, address); err == nil {
			for m.probeRelay(ctx, r, conn) && tick() {
			}
			conn.Close()
		}
		if !tick() {
			return
		}
	}
}

func (m *Manager) probeRelay(ctx context.Context, r *relayMonitor, conn net.Conn) bool {
	previous := r.contact.Load()
	timeout := max(interval, 2*previous.RTT)
	if time.Since(previous.at) > relayTimeout { // The path may have become slow.
		timeout = max(timeout, 2*interval)
	}
	ctx, cancel := context.WithTimeout(ctx, min(timeout, relayTimeout))
	defer cancel()
	info, err := wgwire.ProbeRelay(ctx, conn, wgwire.MinProbeSize)
	if err != nil {
		return false
	}
	address, _ := netip.ParseAddrPort(conn.RemoteAddr().String())
	r.contact.Store(&contact{relay{info, unmap(address)}, time.Now()})
	if previous.at.IsZero() {
		m.notify()
	}
	return true
}

// syncOwnPeers maintains the peers without allowed IPs, which are the relays and the prober. It adds the relays
// to v and status.
func (m *Manager) syncOwnPeers(v *view, configured map[wgwire.Key]*wgtypes.Peer, status *Status) error {
	var errs []error
	// Probers share an identity, and WireGuard rejects a timestamp that is older than the last. Resetting the peer
	// keeps one prober's wrong clock from locking out the others.
	prober := wgwire.Prober(v.key).Public
	if p := configured[prober]; p == nil || (len(p.AllowedIPs) == 0 && p.ReceiveBytes > 0) {
		errs = append(errs, m.apply(&wgtypes.Peer{PublicKey: wgtypes.Key(prober)}, action{reset: true}))
	}
	keep := map[wgwire.Key]bool{prober: true}
	v.settled = len(m.relays) > 0
	for _, address := range slices.Sorted(maps.Keys(m.relays)) {
		r := m.relays[address]
		c := r.contact.Load()
		v.settled = v.settled && v.now.Sub(r.created) > relayTimeout
		if c.address.IsValid() {
			v.relays = append(v.relays, c.address)
		}
		state := Relay{Address: address, Responding: v.now.Sub(c.at) < relayTimeout}
		// A reply is not authenticated, so it must not affect the peer of a node. A relay can have two addresses.
		if p := configured[c.Key]; state.Responding && !keep[c.Key] && (p == nil || len(p.AllowedIPs) == 0) {
			keep[c.Key] = true
			var err error
			state.Registered, err = m.register(v, r, c.relay, p)
			errs = append(errs, err)
			if state.Registered {
				v.usable = append(v.usable, c.relay)
			}
		} else if state.Responding && keep[c.Key] {
			continue
		}
		status.Relays = append(status.Relays, state)
	}
	slices.SortFunc(v.usable, func(x, y relay) int { return bytes.Compare(x.Key[:], y.Key[:]) })
	for key, p := range configured {
		if len(p.AllowedIPs) == 0 && !keep[key] && v.settled && !m.awaited(key, endpointOf(p)) {
			errs = append(errs, m.cfg.Device.Configure(wgtypes.Config{Peers: []wgtypes.PeerConfig{{PublicKey: p.PublicKey, Remove: true}}}))
		}
	}
	return errors.Join(errs...)
}

// awaited reports whether a peer belongs to a relay that may come back.
func (m *Manager) awaited(key wgwire.Key, endpoint netip.AddrPort) bool {
	for _, r := range m.relays {
		if c := r.contact.Load(); c.address.IsValid() && c.address == endpoint && (c.at.IsZero() || c.Key == key) {
			return true
		}
	}
	return false
}

// register reports whether the relay knows this node's address, and otherwise forces a handshake with the relay.
// current is nil if the device does not have the relay as a peer.
func (m *Manager) register(v *view, r *relayMonitor, to relay, current *wgtypes.Peer) (bool, error) {
	a := action{endpoint: to.address, keepalive: relayKeepalive}
	if v.self.Tunnel {
		a.keepalive = minKeepalive
	}
	if r.key == (wgwire.Key{}) {
		r.key = v.key
	}
	if current == nil {
		current = &wgtypes.Peer{PublicKey: wgtypes.Key(to.Key)}
	}
	if at := current.LastHandshakeTime; r.key == v.key && at.After(to.Started) && v.now.Sub(at) < sessionLifetime {
		r.backoff = 0
		return true, m.apply(current, a)
	}
	if v.now.Sub(r.attempted) < r.backoff {
		return false, nil
	}
	r.key, r.attempted, r.backoff = v.key, v.now, min(r.backoff+interval+to.RTT, maxRegisterBackoff)
	a.reset = true
	time.AfterFunc(to.RTT+interval/10, m.notify) // Peers may be waiting for the registration.
	return false, m.apply(current, a)
}
