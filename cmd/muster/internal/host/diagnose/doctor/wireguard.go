package doctor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/musterhq/muster/agent/network/connectivity"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/transport/wgwire"
)

const (
	relayAttempts = 3
	relayTimeout  = time.Second
)

// WireGuard describes the encrypted overlay of this node.
type WireGuard struct {
	// Implementation is empty if the node does not use WireGuard.
	Implementation string
	Relays         []Endpoint
	// Tunnelled is true if this node is behind NAT, so that it depends on the relays.
	Tunnelled bool
	// PathMTU is set if the servers are unreachable because larger packets to them are lost.
	PathMTU int
}

func evaluateWireGuard(w WireGuard) Finding {
	if w.Implementation == "" {
		return Finding{}
	}
	if w.PathMTU > 0 {
		return Finding{Status: Failed, Detail: fmt.Sprintf("Packets of more than %d bytes between this node and the servers are lost.", w.PathMTU),
			Remedy: fmt.Sprintf("Set the MTU of this node's interface to %d, and restart the agent.", w.PathMTU)}
	}
	detail := []string{"This node uses " + w.Implementation + "."}
	for _, r := range w.Relays {
		if r.Err != nil {
			detail = append(detail, fmt.Sprintf("The relay at %s does not respond: %s.", r.Address, reason(r.Err)))
		}
	}
	silent := len(detail) - 1
	if silent == 0 {
		return passed(fmt.Sprintf("%s The servers' relays (%d) respond on UDP %d.", detail[0], len(w.Relays), nodelink.RelayPort))
	}
	f := Finding{Status: Warning, Detail: lines(detail...),
		Remedy: fmt.Sprintf("Is the server running? If so, allow UDP %d to it. Nodes that cannot reach each other directly need a relay.", nodelink.RelayPort)}
	if w.Tunnelled && silent == len(w.Relays) {
		f.Status = Failed
	}
	return f
}

func hasWireGuard() bool {
	_, err := net.InterfaceByName(wireguard.Interface)
	return err == nil
}

func readDevice() (*wgtypes.Device, error) {
	device, err := wireguard.Open(wireguard.Config{})
	if err != nil {
		return nil, err
	}
	defer device.Close()
	state, err := device.Get()
	if err != nil && !errors.Is(err, fs.ErrPermission) {
		return nil, &Fault{fmt.Sprintf("WireGuard is not running on %s: %s.", wireguard.Interface, reason(err)), "Start the agent, and check its log."}
	}
	return state, err
}

// readWireGuard reads the interface and probes each server's relay.
func (a access) readWireGuard(ctx context.Context) (w WireGuard, err error) {
	if !hasWireGuard() {
		return w, nil
	}
	device, err := readDevice()
	if err != nil {
		return w, err
	}
	w.Implementation = "the kernel's WireGuard"
	if device.Type == wgtypes.Userspace {
		w.Implementation = "wireguard-go, through /dev/net/tun"
	}
	_, links, unlisted := a.listNodes(ctx) // The members check reports a failure.
	w.Tunnelled, w.Relays = links[a.nodeName].Tunnel, make([]Endpoint, len(a.GRPC))
	var group sync.WaitGroup
	for i, server := range a.GRPC {
		host, _, _ := net.SplitHostPort(server)
		address := memberaddr.Join(host, nodelink.RelayPort)
		group.Go(func() {
			_, err := probeRelay(ctx, address, wgwire.MinProbeSize, relayTimeout)
			w.Relays[i] = Endpoint{Address: address, Err: err}
		})
	}
	group.Wait()
	if i := slices.IndexFunc(w.Relays, func(r Endpoint) bool { return r.Err == nil }); unlisted != nil && i >= 0 {
		w.PathMTU = findPathMTU(ctx, w.Relays[i].Address)
	}
	return w, nil
}

// findPathMTU returns the size of the largest packet that returns from a relay, or 0 unless that is below the
// interface's MTU.
func findPathMTU(ctx context.Context, relay string) int {
	path, errPath := readPath(ctx)
	rtt, err := probeRelay(ctx, relay, wgwire.MinProbeSize, relayTimeout)
	if err != nil || errPath != nil {
		return 0
	}
	headers := 28 // IPv4 and UDP
	if strings.HasPrefix(relay, "[") {
		headers = 48
	}
	isLost := func(size int) bool {
		_, err := probeRelay(ctx, relay, max(size, wgwire.MinProbeSize), 2*rtt+relayTimeout/10)
		return err != nil
	}
	full := min(path.MTU-headers, wgwire.MaxProbeSize)
	if !isLost(full) {
		return 0
	}
	return sort.Search(full, isLost) - 1 + headers
}

// probeRelay returns the round-trip time of a probe with size bytes of payload.
func probeRelay(ctx context.Context, address string, size int, timeout time.Duration) (time.Duration, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "udp", address)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	var reply wgwire.RelayInfo
	for range relayAttempts {
		attempt, cancel := context.WithTimeout(ctx, timeout)
		reply, err = wgwire.ProbeRelay(attempt, conn, size)
		cancel()
		if err == nil {
			break
		}
	}
	return reply.RTT, err
}

// describePaths adds each peer's path to its probe, and tests the direct path of a peer that should have one but
// does not use it.
func describePaths(ctx context.Context, probes []PeerProbe, peers []podnetwork.Peer, links map[string]nodelink.Link, self nodelink.Link) error {
	device, err := readDevice()
	if err != nil {
		return err
	}
	endpoints := map[string]*net.UDPAddr{}
	for _, p := range device.Peers {
		endpoints[p.PublicKey.String()] = p.Endpoint
	}
	var group errgroup.Group
	group.SetLimit(maxConcurrentDials)
	for i, peer := range peers {
		p, link := &probes[i], links[peer.Node]
		endpoint := endpoints[link.Key]
		relayed := endpoint != nil && endpoint.Port == nodelink.RelayPort
		switch overlay := podnetwork.RoutedOverlay(peer); {
		case overlay == "":
			continue
		case overlay != clusternetwork.OverlayWireGuard:
			p.Path, p.Warning = overlay, "pod traffic is not encrypted; `muster status` names the cause"
			continue
		case endpoint == nil:
			p.Path = "WireGuard without an endpoint"
		case relayed:
			p.Path = "WireGuard through the relay " + endpoint.String()
		default:
			p.Path = "WireGuard directly to " + endpoint.String()
		}
		if address := directAddress(self, link); address.IsValid() && (relayed || errors.Is(p.Err, connectivity.ErrNoResponse)) {
			group.Go(func() error {
				if err := probeNode(ctx, address, link.Key); err != nil {
					p.Warning = fmt.Sprintf("UDP %d at %s does not respond; allow that port for a direct path", nodelink.WireGuardPort, address)
				}
				return nil
			})
		}
	}
	return group.Wait()
}

// directAddress returns the address at which a peer is meant to accept WireGuard packets, if there is one.
func directAddress(self, peer nodelink.Link) netip.Addr {
	if peer.Tunnel && !peer.ExternalIP.IsValid() && (!self.Tunnel || self.ObservedIP != peer.ObservedIP || self.InternalIP == peer.InternalIP) {
		return netip.Addr{}
	}
	return cmp.Or(peer.ExternalIP, peer.InternalIP)
}

func probeNode(ctx context.Context, ip netip.Addr, publicKey string) error {
	key, err := wgwire.ParseKey(publicKey)
	if err != nil {
		return err
	}
	conn, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(netip.AddrPortFrom(ip, nodelink.WireGuardPort)))
	if err != nil {
		return err
	}
	defer conn.Close()
	return wgwire.ProbeNode(ctx, conn, key)
}
