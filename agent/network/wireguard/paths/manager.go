// Package paths chooses how a node's WireGuard device reaches each peer: directly, or through a server's relay.
// It sets the peers' endpoints and keepalives, and owns the peers that have no allowed IPs. See
// services/relay/DESIGN.md.
package paths

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/internal/transport/wgwire"
)

const (
	// interval is how often the device's counters are read, and each relay is probed.
	interval = time.Second
	// maxProbes limits the peers that are probed at the same time.
	maxProbes = 64
	// A tunnelled node's keepalives also tell the recipients its new address. With many peers, the interval grows
	// so that it sends about keepaliveRate per second.
	minKeepalive, maxKeepalive = 3 * time.Second, 25 * time.Second
	keepaliveRate              = 50
)

// Device is the WireGuard device. Only Run calls it, while it holds Config.Lock.
type Device interface {
	Get() (*wgtypes.Device, error)
	Configure(wgtypes.Config) error
}

// Config configures a Manager.
type Config struct {
	NodeName string
	Device   Device
	// Lock must be held by other code that changes the device's peers. To force a handshake, the Manager removes a
	// peer and adds it again with the same allowed IPs.
	Lock sync.Locker
	// Servers returns the servers' addresses as host:port. Their relays listen on the same hosts.
	Servers func() []string
	// Dial opens a UDP socket for probes. It may be nil.
	Dial func(ctx context.Context, address string) (net.Conn, error)
	// Metrics may be nil.
	Metrics prometheus.Registerer
	Logger  *slog.Logger
}

// Manager maintains the paths of one device.
type Manager struct {
	cfg     Config
	nodes   atomic.Pointer[map[string]nodelink.Link]
	status  atomic.Pointer[Status]
	changed chan struct{}
	results chan probeResult

	// Only Run uses these fields.
	tasks   sync.WaitGroup
	peers   map[string]*peer         // by node name
	relays  map[string]*relayMonitor // by address
	probes  int
	failing bool
}

type probeResult struct {
	peer *peer
	best netip.Addr
}

// New returns a Manager.
func New(cfg Config) *Manager {
	m := &Manager{
		cfg: cfg, changed: make(chan struct{}, 1), results: make(chan probeResult, maxProbes),
		peers: map[string]*peer{}, relays: map[string]*relayMonitor{},
	}
	if cfg.Dial == nil {
		m.cfg.Dial = func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "udp", address)
		}
	}
	m.status.Store(&Status{})
	return m
}

// SetNodes sets the nodes by name, including this one. Call it after each change to the device's peers or to a
// Link. It does not block, and keeps the map.
func (m *Manager) SetNodes(nodes map[string]nodelink.Link) {
	m.nodes.Store(&nodes)
	m.notify()
}

// Wake makes the Manager read the device now, because other code may have recreated it. It does not block.
func (m *Manager) Wake() { m.notify() }

func (m *Manager) notify() { wait.Notify(m.changed) }

// Run maintains the paths until ctx ends, and leaves the device as it is, so that forwarding continues.
func (m *Manager) Run(ctx context.Context) error {
	if m.cfg.Metrics != nil {
		if err := m.cfg.Metrics.Register(collector{m}); err != nil {
			return err
		}
		defer m.cfg.Metrics.Unregister(collector{m})
	}
	defer m.tasks.Wait()
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-m.changed:
		case <-ticker.C:
		}
		err := m.sync(ctx)
		if err != nil && !m.failing {
			m.cfg.Logger.Warn("updating WireGuard endpoints failed; will retry", "node", m.cfg.NodeName, "error", err)
		}
		m.failing = err != nil
	}
}

func (m *Manager) sync(ctx context.Context) error {
	known := m.nodes.Load()
	if known == nil {
		return nil
	}
	nodes := *known
	for len(m.results) > 0 {
		r := <-m.results
		r.peer.endProbe(r.best)
		m.probes--
	}
	m.cfg.Lock.Lock()
	defer m.cfg.Lock.Unlock()
	device, err := m.cfg.Device.Get()
	if err != nil {
		m.status.Store(&Status{})
		return err
	}
	v := &view{
		now: time.Now(), self: nodes[m.cfg.NodeName], key: wgwire.Key(device.PublicKey),
		fresh:     !slices.ContainsFunc(device.Peers, func(p wgtypes.Peer) bool { return len(p.AllowedIPs) > 0 && p.Endpoint != nil }),
		keepalive: min(max(time.Duration(keptAlive(device)/keepaliveRate)*time.Second, minKeepalive), maxKeepalive),
	}
	configured := make(map[wgwire.Key]*wgtypes.Peer, len(device.Peers))
	for i, p := range device.Peers {
		configured[wgwire.Key(p.PublicKey)] = &device.Peers[i]
	}
	status := new(Status)
	m.monitorRelays(ctx)
	errs := []error{m.syncOwnPeers(v, configured, status)}
	maps.DeleteFunc(m.peers, func(name string, _ *peer) bool { return nodes[name].Key == "" })
	for name, link := range nodes {
		key, err := wgwire.ParseKey(link.Key)
		if current := configured[key]; err == nil && current != nil && len(current.AllowedIPs) > 0 {
			errs = append(errs, m.syncPeer(ctx, v, name, link, current))
			status.Peers = append(status.Peers, m.peers[name].path(v, name))
		}
	}
	m.status.Store(status)
	return errors.Join(errs...)
}

func keptAlive(device *wgtypes.Device) (n int) {
	for _, p := range device.Peers {
		if p.PersistentKeepaliveInterval > 0 {
			n++
		}
	}
	return n
}

func (m *Manager) syncPeer(ctx context.Context, v *view, name string, link nodelink.Link, current *wgtypes.Peer) error {
	p := m.peers[name]
	if p == nil {
		p = &peer{resume: v.fresh}
		m.peers[name] = p
	}
	s := sample{
		key: wgwire.Key(current.PublicKey), endpoint: endpointOf(current), handshake: current.LastHandshakeTime,
		sent: current.TransmitBytes, received: current.ReceiveBytes,
	}
	a := p.decide(v, link, s)
	if len(a.probe) > 0 && m.probes < maxProbes {
		m.probes++
		p.startProbe(v.now)
		m.tasks.Go(func() {
			m.results <- probeResult{p, m.probe(ctx, s.key, a.probe)} // It has room for all probes.
		})
	}
	if s.endpoint.IsValid() && a.endpoint != s.endpoint && p.moves <= 1 {
		m.cfg.Logger.Info("path to node changed", "node", name, "from", s.endpoint, "to", a.endpoint, "relayed", v.relayed(a.endpoint))
	}
	return m.apply(current, a)
}

// probe returns the first of the addresses at which the node responds, or the zero address.
func (m *Manager) probe(ctx context.Context, key wgwire.Key, addresses []netip.Addr) netip.Addr {
	for _, ip := range addresses {
		conn, err := m.cfg.Dial(ctx, direct(ip).String())
		if err != nil {
			continue
		}
		err = wgwire.ProbeNode(ctx, conn, key)
		conn.Close()
		if err == nil {
			return ip
		}
	}
	return netip.Addr{}
}

// apply changes one peer. wgctrl splits larger requests in a way that drops repeated entries for a peer.
func (m *Manager) apply(current *wgtypes.Peer, a action) error {
	key := current.PublicKey
	change := wgtypes.PeerConfig{PublicKey: key, UpdateOnly: true}
	if a.endpoint.IsValid() && (a.reset || a.endpoint != endpointOf(current)) {
		change.Endpoint = net.UDPAddrFromAddrPort(a.endpoint)
	}
	if change.Endpoint == nil && !a.reset && !a.announce && a.keepalive == current.PersistentKeepaliveInterval {
		return nil
	}
	var steps []wgtypes.PeerConfig
	if a.reset {
		steps = append(steps, wgtypes.PeerConfig{PublicKey: key, Remove: true})
		change.UpdateOnly, change.AllowedIPs, change.PresharedKey = false, current.AllowedIPs, &current.PresharedKey
	}
	steps = append(steps, change)
	keepalives := []time.Duration{a.keepalive}
	if a.announce { // WireGuard sends a keepalive when the interval changes from zero.
		keepalives = []time.Duration{0, cmp.Or(a.keepalive, maxKeepalive), a.keepalive}
	}
	for _, keepalive := range keepalives {
		steps = append(steps, wgtypes.PeerConfig{PublicKey: key, UpdateOnly: true, PersistentKeepaliveInterval: &keepalive})
	}
	return m.cfg.Device.Configure(wgtypes.Config{Peers: steps})
}

func endpointOf(p *wgtypes.Peer) netip.AddrPort { return unmap(p.Endpoint.AddrPort()) }

func unmap(a netip.AddrPort) netip.AddrPort { return netip.AddrPortFrom(a.Addr().Unmap(), a.Port()) }
