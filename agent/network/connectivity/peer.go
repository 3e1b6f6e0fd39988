package connectivity

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
)

// peerDNSPort is where a node responds to the DNS queries of other nodes' pods. A peer is tested at its own address in
// the pod network, with this port and its health port.
const peerDNSPort = 10053

var (
	// ErrNoPing is the result of a test that reached the peer, but not with ping.
	ErrNoPing = errors.New("the node does not respond to ping, so large packets were not tested")
	// ErrNoResponse is wrapped by the result of a test that did not reach the peer at all.
	ErrNoResponse = errors.New("no response")
)

// Peer is the result of testing the traffic to another node and from it.
type Peer struct {
	Node string
	// Err says what failed and what to check.
	Err error
	// Incoming is true if a packet from the peer reached a pod as a new connection.
	Incoming bool
}

// Failed reports whether packets were lost.
func (p Peer) Failed() bool { return p.Err != nil && !errors.Is(p.Err, ErrNoPing) }

// path is how this node reaches a peer.
type path struct {
	pings    int
	overhead int
	remedy   string
}

func (p *probe) pathTo(peer podnetwork.Peer) (path, error) {
	var overlay string
	var port int
	err := podnetwork.Within(p.host, func() error {
		overlay, port = podnetwork.RoutedOverlay(peer), podnetwork.CurrentVXLANPort()
		return nil
	})
	switch {
	case err != nil:
		return path{}, err
	case overlay == clusternetwork.OverlayVXLAN:
		remedy := fmt.Sprintf("allow UDP %d between the nodes, in both directions; across NAT, use overlay wireguard", port)
		return path{pings, podnetwork.VXLANOverhead(peer.NodeIP), remedy}, nil
	case overlay == clusternetwork.OverlayRoutes:
		return path{pings, 0, "overlay routes needs all nodes on one network segment that permits the pods' addresses"}, nil
	case overlay == clusternetwork.OverlayWireGuard:
		remedy := fmt.Sprintf("allow UDP %d between the nodes, or UDP %d from both nodes to the servers", nodelink.WireGuardPort, nodelink.RelayPort)
		if p.AwaitHandshake {
			return path{2 * wireGuardPings, wireguard.Overhead(peer.NodeIP), remedy}, nil
		}
		return path{wireGuardPings, wireguard.Overhead(peer.NodeIP), remedy}, nil
	}
	return path{}, fmt.Errorf("this node has no route to %s: check its agent's log; overlay routes needs all nodes on one network segment", peer.PodCIDR)
}

func (p *probe) testPeer(ctx context.Context, peer podnetwork.Peer) Peer {
	result := Peer{Node: peer.Node}
	path, err := p.pathTo(peer)
	if err != nil {
		result.Err = err
		return result
	}
	result.Err = p.testOutgoing(ctx, peer.Gateway(), path)
	if errors.Is(result.Err, ErrNoResponse) {
		result.Incoming = once(ctx, func(ctx context.Context) error { return p.provoke(ctx, peer) }) == nil
		return result
	}
	result.Incoming, err = p.testIncoming(ctx, peer)
	if err == nil && result.Err == nil && len(p.client.Addresses) > 1 && peer.Second.IsValid() && peer.SecondIP.IsValid() {
		err = p.testOutgoing(ctx, podnetwork.Peer{PodCIDR: peer.Second}.Gateway(), path)
	}
	if err != nil && !result.Failed() {
		result.Err = err
	}
	return result
}

// testOutgoing sends a small packet from a pod, and then one of the pods' MTU. The replies have the same size.
func (p *probe) testOutgoing(ctx context.Context, to netip.Addr, path path) error {
	ping := pinger{from: p.client.Namespace, to: to, attempts: path.pings, interval: pingTimeout}
	size, rtt, err := ping.largest(ctx, smallPing)
	if err != nil {
		return err
	}
	if size == 0 {
		return p.explainSilence(ctx, to, path)
	}
	mtu := p.client.MTU
	ping.attempts, ping.interval = pings, max(pingTimeout, rtt)
	if size, _, err = ping.largest(ctx, mtu); err != nil || size > 0 {
		return err
	}
	ping.interval = rtt + pingTimeout/8
	if size, err = ping.search(ctx, mtu); err != nil || size == mtu {
		return err
	}
	return fmt.Errorf("packets of %d bytes to %s are lost, and the largest that arrive have %d: "+
		"set the MTU of both nodes' interfaces to %d, or `pod-mtu: %[3]d` on all nodes, and restart the agents",
		mtu, to, size, size+path.overhead)
}

// explainSilence finds out why a pod's ping got no reply.
func (p *probe) explainSilence(ctx context.Context, to netip.Addr, path path) error {
	fromHost := make(chan int, 1)
	go func() {
		size, _, _ := pinger{from: p.host, to: to, attempts: 1, interval: pingTimeout}.largest(ctx, smallPing) // An error counts as a loss.
		fromHost <- size
	}()
	arrives := make(chan bool, 1)
	go func() { arrives <- expiresAtPeer(p.client.Namespace, to.Next()) }()
	overTCP := once(ctx, func(ctx context.Context) error {
		return connect(ctx, p.client.Namespace, netip.AddrPortFrom(to, podnetwork.HealthPort))
	})
	size, arrived := <-fromHost, <-arrives
	switch {
	case overTCP == nil || arrived:
		return ErrNoPing
	case size > 0:
		return fmt.Errorf("%w from %s to pods, although this node itself gets a response: %s", ErrNoResponse, to, firewallRemedy)
	}
	return fmt.Errorf("%w from %s: %s", ErrNoResponse, to, path.remedy)
}

// testIncoming returns an error if this node accepts replies from a peer, but no new connections to its pods.
func (p *probe) testIncoming(ctx context.Context, peer podnetwork.Peer) (arrived bool, err error) {
	server := netip.AddrPortFrom(peer.Gateway(), peerDNSPort)
	// Both kinds of query are sent together, so they meet the same congestion.
	for range attempts {
		control := make(chan error, 1)
		go func() {
			control <- once(ctx, func(ctx context.Context) error { return query(ctx, p.client.Namespace, server, p.Name) })
		}()
		err := once(ctx, func(ctx context.Context) error { return p.provoke(ctx, peer) })
		if <-control != nil || err == nil || errors.Is(err, errNotSent) {
			return err == nil, nil
		}
	}
	return false, fmt.Errorf("pods on this node get replies from %s, but no new connections: %s", server.Addr(), firewallRemedy)
}
