package sim

import (
	"context"
	"net"
	"net/netip"

	"github.com/musterhq/muster/agent"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
)

// privateIP is the address of every node that is behind NAT. Nothing reaches it.
var privateIP = netip.MustParseAddr("192.168.1.2")

// MoveBehindNAT restarts the node with a private address and WireGuard. Host becomes its public address.
func (n *Node) MoveBehindNAT(tunnelMode string) {
	n.Stop()
	n.cluster.Net.Cut(privateIP.String())
	n.Configure = func(c *agent.Config) {
		c.NodeIP, c.Overlay, c.Tunnel, c.Dialer = privateIP, clusternetwork.OverlayWireGuard, tunnelMode, n.dialThroughNAT
		if tunnelMode != nodelink.TunnelNever {
			_ = c.GossipTransport.Shutdown() // The agent will not use it.
		}
	}
	n.Start()
}

// LeaveNAT is the opposite of MoveBehindNAT.
func (n *Node) LeaveNAT() {
	n.Stop()
	n.Configure = nil
	n.Start()
}

// dialThroughNAT also reaches the machines of other nodes at their addresses in the pod network.
func (n *Node) dialThroughNAT(ctx context.Context, address string) (net.Conn, error) {
	to, _ := netip.ParseAddrPort(address)
	for _, other := range n.cluster.Nodes {
		other.Pods.mu.Lock()
		if other.Pods.cidr.Contains(to.Addr()) {
			address = net.JoinHostPort(other.Host, "1") // a closed port
		}
		other.Pods.mu.Unlock()
	}
	conn, err := n.cluster.Net.DialFrom(ctx, n.Host, address)
	if err != nil {
		return nil, err
	}
	return translatedConn{conn}, nil
}

type translatedConn struct{ net.Conn }

func (translatedConn) LocalAddr() net.Addr { return &net.TCPAddr{IP: privateIP.AsSlice()} }
