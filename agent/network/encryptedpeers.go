package network

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/security/access"
)

// keyClaim is a node's claim to a key, and verdict the result of its verification.
type (
	keyClaim struct{ node, key, proof string }
	verdict  struct {
		key wgtypes.Key
		err error
	}
)

// surroundings describes the node that selects its peers.
type surroundings struct {
	name    string
	podCIDR netip.Prefix
	plan    clusternetwork.Plan
	// serviceCIDRs were added to those of the plan.
	serviceCIDRs []netip.Prefix
	// networks are those that the machine has a route to, and taken its own and its gateways' addresses.
	networks []clusternetwork.Network
	taken    map[netip.Addr]string
	// encrypted is true if the cluster accepts no peer without a key. fallback is the unencrypted overlay that this node
	// accepts from peers with a key, or empty.
	encrypted bool
	fallback  string
	// demanded is true if this node's own flag selects WireGuard.
	demanded bool
}

func (m *Manager) updateEncryptedPeers(ctx context.Context, net *podnetwork.Network, self *corev1.Node, nodes []*corev1.Node) (err error) {
	here := surroundings{name: m.cfg.NodeName, podCIDR: m.podCIDR, plan: m.cfg.Plan.OrDefault(), serviceCIDRs: m.serviceCIDRs.additional()}
	here.encrypted = m.cfg.traffic().Encrypted
	here.demanded = m.overlay.demandsWireGuard()
	if self != nil {
		here.fallback = m.overlay.fallback(self, nodes)
	}
	if here.networks, err = podnetwork.Reached(); err != nil {
		return err
	}
	if here.taken, err = podnetwork.Taken(); err != nil {
		return err
	}
	e, verdicts := m.overlay.encryption, map[keyClaim]verdict{}
	peers, links := here.selectPeers(nodes, func(c keyClaim) (wgtypes.Key, bool) {
		v, known := e.verdicts[c]
		if !known {
			v.key, v.err = wireguard.Verify(c.node, c.key, c.proof)
			if v.err != nil {
				m.cfg.Logger.Warn("a node's WireGuard key is invalid, so its pods are unreachable", "node", c.node, "error", v.err)
			}
		}
		verdicts[c] = v
		return v.key, v.err == nil
	})
	blocked := map[string]bool{}
	for _, p := range peers {
		if address := cmp.Or(p.Blocked[:]...); address.IsValid() {
			blocked[p.Node] = true
			if !e.blocked[p.Node] {
				m.cfg.Logger.Warn("several Nodes have the same InternalIP, so pod traffic to that address is dropped", "node", p.Node, "address", address)
			}
		}
	}
	e.verdicts, e.blocked = verdicts, blocked
	e.holdBack(ctx, peers, net.WireGuard())
	err = m.applyPeers(ctx, net, peers)
	// A peer without a key counts too. Otherwise the servers could take the switch for finished in the moment in which that peer gets its key.
	isUnencrypted := func(p podnetwork.Peer) bool { return p.Pending || p.Key == (wgtypes.Key{}) }
	if settled := err == nil && !slices.ContainsFunc(peers, isUnencrypted); settled != e.settled {
		e.settled = settled
		e.changed() // The Node must say so.
	}
	e.paths.SetNodes(links)
	m.repairs.network.links.Store(&links)
	return err
}

// selectPeers returns the peers of a WireGuard node, and the links of those with a key and of the node itself.
// Nodes write their own key and addresses, and choose their pod CIDR if they register with one, so each claim is
// checked against the others.
func (s surroundings) selectPeers(nodes []*corev1.Node, verify func(keyClaim) (wgtypes.Key, bool)) ([]podnetwork.Peer, map[string]nodelink.Link) {
	nodes = slices.SortedFunc(slices.Values(nodes), access.CompareSeniority)
	links := map[string]nodelink.Link{}
	var own []netip.Addr
	if i := slices.IndexFunc(nodes, func(n *corev1.Node) bool { return n.Name == s.name }); i >= 0 {
		links[s.name], own = nodelink.Of(nodes[i]), []netip.Addr{peerOf(nodes[i]).NodeIP, secondaryIPOf(nodes[i])}
	}
	usable, claims := map[string][2]netip.Addr{}, map[netip.Addr]int{}
	for _, n := range nodes {
		addresses := [2]netip.Addr{peerOf(n).NodeIP, secondaryIPOf(n)}
		for i, address := range addresses {
			if slices.Contains(own, address) || !s.mayCarry(address, sameSite(links[s.name], nodelink.Of(n))) {
				addresses[i] = netip.Addr{}
			}
			claims[addresses[i]]++
		}
		usable[n.Name] = addresses
	}
	var peers []podnetwork.Peer
	cidrs, keys := cidrClaims{}, map[wgtypes.Key]bool{}
	cidrs.claim(s.podCIDR)
	for _, n := range nodes {
		p, ok := completePeer(n, s.plan)
		if !ok || n.Name == s.name || !s.plan.PodCIDR.Contains(p.PodCIDR.Addr()) || p.PodCIDR.IsSingleIP() || !cidrs.claim(p.PodCIDR) {
			continue
		}
		state := overlayOf(n)
		if state.Key == "" {
			p.Overlay = state.overlay
			if !s.encrypted {
				peers = append(peers, p)
			}
			continue
		}
		bothDemand := s.demanded && state.demanded
		if s.fallback != "" && state.overlay != "" && !bothDemand {
			p.Overlay = commonOverlay(s.fallback, state.overlay)
		}
		// A node with an invalid key gets no route, rather than an unencrypted one.
		p.Key, ok = verify(keyClaim{n.Name, state.Key, state.proof})
		if !ok || keys[p.Key] {
			continue
		}
		for i, address := range usable[n.Name] {
			if claims[address] == 1 {
				p.Carried[i] = address
			} else { // Otherwise a node could disable the encryption of traffic to another node.
				p.Blocked[i] = address
			}
		}
		keys[p.Key], links[n.Name], peers = true, state.Link, append(peers, p)
	}
	return peers, links
}

// sameSite reports whether a private address means the same machine to both nodes.
func sameSite(x, y nodelink.Link) bool {
	if !x.Tunnel && !y.Tunnel {
		return true
	}
	public := func(l nodelink.Link) netip.Addr { return cmp.Or(l.ObservedIP, l.ExternalIP, l.InternalIP) }
	untranslated := func(l nodelink.Link) bool { return public(l) == l.InternalIP }
	return public(x) == public(y) || (untranslated(x) && untranslated(y))
}

// mayCarry reports whether pod traffic to a peer's own address may be sent to that peer.
func (s surroundings) mayCarry(address netip.Addr, sameSite bool) bool {
	// A zone or an IPv4-mapped form would pass the comparisons, but WireGuard ignores both.
	if !address.IsGlobalUnicast() || address.Zone() != "" || address.Is4In6() || s.taken[address] != "" {
		return false
	}
	if slices.ContainsFunc(slices.Concat(s.plan.PodCIDRs(), s.plan.ServiceCIDRs(), s.serviceCIDRs), func(p netip.Prefix) bool { return p.Contains(address) }) {
		return false
	}
	// Here, the private address of a node at another site may belong to a printer.
	return sameSite || !address.IsPrivate() || !slices.ContainsFunc(s.networks, func(n clusternetwork.Network) bool { return n.Prefix.Contains(address) })
}
