package podnetwork

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/big"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/model/nodelink"
)

// The client tunnel forwards a connection to a pod on another node without hiding the client's address. The overlay
// cannot do that: WireGuard accepts only a peer's own addresses, and the pod's node would send the replies straight to
// the client, which expects them from the first node. The tunnel is VXLAN between the nodes' addresses in the pod
// network, so it is as protected as any pod traffic.
//
// Each node has a slot, which is the position of its pod CIDR. A connection's mark holds the slot of the node at which
// the client arrived, and a routing rule for each slot selects a routing table. The table of this node's own slot leads
// to the pods of all peers. The table of a peer's slot leads back to that peer.
const (
	// ClientsDevice is the interface of the client tunnel.
	ClientsDevice = "muster-clients"

	clientsVNI = 2
	// slots is the number of nodes that can take part.
	slots = 1 << 12
	// A mark has clientFlag and a slot.
	clientFlag, clientMask = 0x2000, 0x2000 | (slots - 1)
	// firstClientTable is the routing table of slot 0.
	firstClientTable = 6449 << 12
	// The rules of the slots have clientPriority. Unmarked packets jump from the priority before it to the one after it.
	clientPriority = 92
)

// clientTunnel is the desired state of the client tunnel.
type clientTunnel struct {
	gateway netip.Addr
	// own is this node's slot, and peers maps the other slots to their nodes.
	own   uint32
	peers map[uint32]Peer
	mtu   int
	// overhead is what the tunnel adds to a packet, in bytes.
	overhead int
}

// clientTunnel returns the desired state. The caller holds n.mu.
func (n *Network) clientTunnel() clientTunnel {
	t := clientTunnel{gateway: n.gateway, own: n.slotOf(n.cfg.PodCIDR), peers: map[uint32]Peer{}, mtu: n.mtu, overhead: overheadOf(n.gateway)}
	for _, p := range n.peers {
		slot := n.slotOf(p.PodCIDR)
		_, isTaken := t.peers[slot]
		if p.HasClientTunnel && !isTaken && slot != t.own {
			t.peers[slot] = p
		}
	}
	return t
}

// slotOf stays the same when nodes come and go, because established connections keep their marks.
func (n *Network) slotOf(podCIDR netip.Prefix) uint32 {
	position := new(big.Int).SetBytes(podCIDR.Addr().AsSlice())
	position.Rsh(position, uint(n.cfg.PodCIDR.Addr().BitLen()-n.cfg.PodCIDR.Bits()))
	return uint32(position.And(position, big.NewInt(slots-1)).Uint64())
}

// clientsMAC returns the MAC address of a node's end of the tunnel. It ends with the mark of the connections from that node.
func clientsMAC(slot uint32) net.HardwareAddr {
	return binary.BigEndian.AppendUint32([]byte{0x06, 0x58}, clientFlag|slot)
}

// hopOf returns a link-local address that stands for the node with a slot, in the IP family of a CIDR.
func hopOf(slot uint32, like netip.Prefix) netip.Addr {
	high, low := byte(slot>>8), byte(slot)
	if like.Addr().Is6() {
		return netip.AddrFrom16([16]byte{0: 0xfe, 1: 0x80, 13: 1, 14: high, 15: low})
	}
	return netip.AddrFrom4([4]byte{169, 254, 128 + high, low})
}

// syncClientTunnel writes the tunnel's interface, routes and routing rules. The caller holds n.mu.
func (n *Network) syncClientTunnel() error {
	t := n.clientTunnel()
	if len(t.peers) == 0 {
		return removeClientTunnel()
	}
	index, err := n.ensureClientsDevice()
	if err != nil {
		return fmt.Errorf("set up %s: %w", ClientsDevice, err)
	}
	errs := []error{t.syncNeighbours(index)}
	for _, r := range n.ranges() {
		family := familyOf(r.PodCIDR.Addr())
		errs = append(errs, t.syncRoutes(index, r), syncClientRules(family, t.rules(family)))
	}
	return errors.Join(errs...)
}

func (n *Network) ensureClientsDevice() (index int, err error) {
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU, attrs.HardwareAddr = ClientsDevice, n.mtu, clientsMAC(n.slotOf(n.cfg.PodCIDR))
	link, err := ensureVXLANLink(&netlink.Vxlan{LinkAttrs: attrs, VxlanId: clientsVNI, SrcAddr: n.gateway.AsSlice(), Port: nodelink.ClientTunnelPort})
	if err != nil {
		return 0, err
	}
	for _, r := range n.ranges() {
		if r.PodCIDR.Addr().Is6() {
			err = n.cfg.Sysctls.Set(ownSettings6(ClientsDevice)...)
		} else { // The kernel's reverse path filter drops all packets from an interface without an address.
			err = errors.Join(n.cfg.Sysctls.Set(ownSettings4(ClientsDevice)...), ensureAddress(ClientsDevice, hostPrefix(gatewayOf(r.PodCIDR))))
		}
		if err != nil {
			return 0, err
		}
	}
	return link.Attrs().Index, nil
}

func (t clientTunnel) syncNeighbours(index int) error {
	var entries []*netlink.Neigh
	for slot, p := range t.peers {
		var hops []netip.Addr
		for pods := range p.nextHops() {
			hops = append(hops, hopOf(slot, pods))
		}
		entries = append(entries, vxlanNeighbours(index, p.Gateway(), clientsMAC(slot), hops)...)
	}
	return syncNeighbours(index, entries)
}

func (t clientTunnel) syncRoutes(index int, r Ranges) error {
	type key struct {
		table int
		to    string
	}
	wanted := map[key]bool{}
	var errs []error
	add := func(table uint32, to netip.Prefix, slot uint32) {
		route := &netlink.Route{
			Table: firstClientTable + int(table), LinkIndex: index, Dst: ipNet(to), Gw: hopOf(slot, to).AsSlice(), Protocol: routeProtocol,
		}
		if to.Addr().Is4() {
			route.Flags = int(netlink.FLAG_ONLINK)
		}
		wanted[key{route.Table, route.Dst.String()}] = true
		if err := netlink.RouteReplace(route); err != nil {
			errs = append(errs, fmt.Errorf("route to %s through %s: %w", to, ClientsDevice, err))
		}
	}
	for slot, p := range t.peers {
		if pods := p.podsLike(r.PodCIDR); pods.IsValid() {
			add(t.own, pods, slot)
			add(slot, netip.PrefixFrom(pods.Addr(), 0), slot)
		}
	}
	filter := &netlink.Route{LinkIndex: index, Protocol: routeProtocol, Table: unix.RT_TABLE_UNSPEC}
	present, err := netlist.RoutesLike(familyOf(r.PodCIDR.Addr()), filter, netlink.RT_FILTER_OIF|netlink.RT_FILTER_PROTOCOL|netlink.RT_FILTER_TABLE)
	for _, route := range present {
		if !wanted[key{route.Table, route.Dst.String()}] {
			route.Flags &= int(netlink.FLAG_ONLINK) // The kernel rejects its own status flags.
			errs = append(errs, netlink.RouteDel(&route))
		}
	}
	return errors.Join(append(errs, err)...)
}

// rules returns the routing rules of an IP family. They have the protocol "kernel", because systemd-networkd deletes other rules.
func (t clientTunnel) rules(family int) []*netlink.Rule {
	newRule := func(priority int) *netlink.Rule {
		rule := netlink.NewRule()
		rule.Family, rule.Priority, rule.Protocol = family, priority, unix.RTPROT_KERNEL
		return rule
	}
	forSlot := func(slot uint32) *netlink.Rule {
		rule := newRule(clientPriority)
		rule.Mark, rule.Mask, rule.Table = clientFlag|slot, new(uint32(clientMask)), firstClientTable+int(slot)
		return rule
	}
	// Without the jump, every packet of the machine would be compared with the rules of all slots.
	jump, target := newRule(clientPriority-1), newRule(clientPriority+1)
	jump.Mask, jump.Goto = new(uint32(clientFlag)), target.Priority
	target.Mask, target.Type = new(uint32(clientFlag)), unix.FR_ACT_NOP
	rules := []*netlink.Rule{target, jump, forSlot(t.own)}
	for slot := range t.peers {
		rules = append(rules, forSlot(slot))
	}
	return rules
}

// syncClientRules makes the tunnel's routing rules of an IP family exactly the wanted ones.
func syncClientRules(family int, wanted []*netlink.Rule) error {
	type key struct {
		priority int
		mark     uint32
	}
	all, err := netlist.Whole(func() ([]netlink.Rule, error) { return netlink.RuleList(family) })
	if errors.Is(err, unix.EAFNOSUPPORT) || errors.Is(err, unix.EOPNOTSUPP) {
		all, err = nil, nil // Adding a rule reports that.
	}
	if err != nil {
		return fmt.Errorf("list routing rules: %w", err)
	}
	unwanted := map[key]netlink.Rule{}
	for _, rule := range all {
		hasOurMask := rule.Mask != nil && (*rule.Mask == clientMask || *rule.Mask == clientFlag)
		if hasOurMask && rule.Priority >= clientPriority-1 && rule.Priority <= clientPriority+1 {
			unwanted[key{rule.Priority, rule.Mark}] = rule
		}
	}
	var errs []error
	for _, rule := range wanted {
		_, exists := unwanted[key{rule.Priority, rule.Mark}]
		delete(unwanted, key{rule.Priority, rule.Mark})
		if !exists {
			errs = append(errs, netlink.RuleAdd(rule))
		}
	}
	for _, rule := range unwanted {
		match := netlink.NewRule()
		match.Family, match.Priority, match.Mark, match.Mask = family, rule.Priority, rule.Mark, rule.Mask
		errs = append(errs, netlink.RuleDel(match))
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("change routing rules (the kernel must support policy routing): %w", err)
	}
	return nil
}

func removeClientTunnel() error {
	return errors.Join(syncClientRules(netlink.FAMILY_V4, nil), syncClientRules(netlink.FAMILY_V6, nil), deleteLink(ClientsDevice))
}
