// Package nodelink defines how a Node describes its connections to other machines: its WireGuard key, its
// public address, and whether servers reach it through a tunnel. A node's agent writes these values, and the
// servers and the other agents read them.
package nodelink

import (
	"net/netip"

	corev1 "k8s.io/api/core/v1"
)

// The UDP ports of the encrypted pod network.
const (
	// RelayPort is where a server forwards WireGuard packets between nodes that cannot reach each other.
	RelayPort = 6447
	// WireGuardPort differs from WireGuard's customary port, which a VPN on the machine may use.
	WireGuardPort = 6448
	// ClientTunnelPort is where a node receives, within the pod network, the connections that other nodes forward with
	// their clients' addresses.
	ClientTunnelPort = 6449
)

// The annotations of a Node.
const (
	// KeyAnnotation is the node's WireGuard public key, in base64. Only nodes that use WireGuard have it.
	KeyAnnotation = "muster.io/wireguard-key"
	// SwitchingAnnotation is "true" while a node with a key still sends unencrypted traffic to another node.
	SwitchingAnnotation = "muster.io/wireguard-switching"
	// TunnelAnnotation is "true" if servers reach the agent only through the connections that it opens.
	TunnelAnnotation = "muster.io/tunnel"
	// ObservedIPAnnotation is the source address at which the servers see a tunnelled node.
	ObservedIPAnnotation = "muster.io/observed-ip"
)

// The values of --tunnel.
const (
	// TunnelAuto opens tunnels if the node uses WireGuard and a server sees it at a translated address.
	TunnelAuto   = "auto"
	TunnelAlways = "always"
	TunnelNever  = "never"
)

// Link is what other machines know about reaching a node. Addresses that the node does not have are zero.
type Link struct {
	// InternalIP is the node's primary address. Nodes behind different NATs can have the same one.
	InternalIP netip.Addr
	// ExternalIP is a public address that forwards to the node, of the same IP family as InternalIP.
	ExternalIP netip.Addr
	ObservedIP netip.Addr
	Key        string
	Tunnel     bool
}

// Of reads a Node's Link.
func Of(n *corev1.Node) Link {
	l := Link{Key: n.Annotations[KeyAnnotation], Tunnel: n.Annotations[TunnelAnnotation] == "true"}
	if l.Tunnel {
		l.ObservedIP, _ = netip.ParseAddr(n.Annotations[ObservedIPAnnotation])
	}
	l.InternalIP = address(n, corev1.NodeInternalIP, func(netip.Addr) bool { return true })
	l.ExternalIP = address(n, corev1.NodeExternalIP, func(ip netip.Addr) bool { return ip.Is6() == l.InternalIP.Is6() })
	return l
}

func address(n *corev1.Node, kind corev1.NodeAddressType, suits func(netip.Addr) bool) netip.Addr {
	for _, a := range n.Status.Addresses {
		if a.Type != kind {
			continue
		}
		if ip, err := netip.ParseAddr(a.Address); err == nil && suits(ip) {
			return ip
		}
	}
	return netip.Addr{}
}
