package podnetwork

import (
	"fmt"
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/linux/netlist"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
)

// HealthPort is the TCP port on which a node reports its health to load balancers, without authentication.
const HealthPort = 10256

// The sets of the perimeter.
const (
	// setVXLANNodes has the addresses of the peers whose VXLAN packets are accepted, and setVXLANPods their pod CIDRs.
	setVXLANNodes, setVXLANPods = "vxlan-nodes", "vxlan-pods"
	// setRoutedNodes and setRoutedPods are the same for the peers that send pod traffic without a tunnel.
	setRoutedNodes, setRoutedPods = "routed-nodes", "routed-pods"
	// setHealthPorts has HealthPort, and the health check node ports of Services.
	setHealthPorts = "health-ports"
)

// beforeServices follows connection tracking, and precedes both service proxies.
var beforeServices = new(*nftables.ChainPriorityMangle - 10)

// privateNetworks are those in which the load balancers of a site usually are.
var privateNetworks = []netip.Prefix{
	netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("172.16.0.0/12"), netip.MustParsePrefix("192.168.0.0/16"),
	netip.MustParsePrefix("100.64.0.0/10"), netip.MustParsePrefix("fc00::/7"),
}

// perimeter keeps machines that are not nodes out of the pod network. They reach a pod only at an address that a Service
// or a host port has published, and such an address is never in the cluster's CIDRs. All fields are of one IP family.
type perimeter struct {
	bridge string
	// pods is the cluster's pod CIDR. inner also has the Service CIDRs.
	pods  netip.Prefix
	inner []netip.Prefix
	// trusted are the networks that the perimeter lets in.
	trusted []netip.Prefix
	// vxlanPort is 0 if the node has no VXLAN interface, so that another program can use the port.
	vxlanPort uint16
	// encrypted is true if the node has WireGuard, so that VXLAN is only for some of the peers.
	encrypted bool
	transit   transit
}

// transit names the interfaces between which the node must not route. Both are empty if there are none.
type transit struct{ public, private string }

// Trust lets the hosts of exactly these networks connect to pod IPs and cluster IPs, from the next SyncPeers on.
func (n *Network) Trust(networks []netip.Prefix) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.trusted = networks
}

// GuardHealthPorts protects exactly these TCP ports like HealthPort, from the next SyncPeers on.
func (n *Network) GuardHealthPorts(ports []uint16) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.healthPorts = ports
}

func healthPortElements(ports []uint16) nft.Elements {
	elements := nft.Elements{}
	for _, port := range append([]uint16{HealthPort}, ports...) {
		elements[nft.ProtocolKey(unix.IPPROTO_TCP)+nft.PortKey(port)] = ""
	}
	return elements
}

// perimeter returns the perimeter of an IP family. The caller holds n.mu.
func (n *Network) perimeter(r Ranges, between transit) perimeter {
	p := perimeter{
		bridge: n.cfg.Bridge, pods: r.ClusterCIDR, trusted: ofFamily(n.trusted, r.PodCIDR), encrypted: n.isEncrypted(), transit: between,
		inner: ofFamily(slices.Concat([]netip.Prefix{r.ClusterCIDR, r.ServiceCIDR}, n.extraServiceCIDRs), r.PodCIDR),
	}
	// Until the peers are known, the interface of an earlier process may exist.
	if n.peers == nil || n.needsVXLAN() {
		p.vxlanPort = uint16(n.cfg.Port)
	}
	return p
}

func ofFamily(networks []netip.Prefix, like netip.Prefix) []netip.Prefix {
	return slices.DeleteFunc(slices.Clone(networks), func(p netip.Prefix) bool { return p.Addr().Is6() != like.Addr().Is6() })
}

// findTransit protects the nodes' private network on a machine that also has a public interface. Such a machine routes
// between the two only because the agent has enabled forwarding. A machine that was a router before is left alone.
func (n *Network) findTransit() (transit, error) {
	setting := forwarding
	if n.cfg.NodeIP.Is6() {
		setting = forwarding6
	}
	underlay, err := deviceOf(n.cfg.NodeIP)
	if err != nil || n.cfg.Sysctls.Original(setting) != "0" {
		return transit{}, nil //nolint:nilerr // ensureDevices reports a missing address, and the filters must exist anyway.
	}
	routes, err := netlist.Routes(nil, familyOf(n.cfg.NodeIP))
	if err != nil {
		return transit{}, fmt.Errorf("list routes: %w", err)
	}
	i := slices.IndexFunc(routes, isDefaultRoute)
	if i < 0 || routes[i].LinkIndex == underlay.Attrs().Index {
		return transit{}, nil
	}
	public, err := netlink.LinkByIndex(routes[i].LinkIndex)
	if err != nil {
		return transit{}, fmt.Errorf("find the interface of the default route: %w", err)
	}
	return transit{public: public.Attrs().Name, private: underlay.Attrs().Name}, nil
}

func isDefaultRoute(r netlink.Route) bool {
	if r.Dst == nil {
		return r.LinkIndex != 0
	}
	bits, _ := r.Dst.Mask.Size()
	return bits == 0 && r.LinkIndex != 0
}

func perimeterSets(f nft.Family) []*nftables.Set {
	return []*nftables.Set{
		{Name: setVXLANNodes, KeyType: f.Address}, f.NetworkSet(setVXLANPods),
		{Name: setRoutedNodes, KeyType: f.Address}, f.NetworkSet(setRoutedPods),
		{Name: setHealthPorts, KeyType: nftables.MustConcatSetType(nftables.TypeInetProto, nftables.TypeInetService)},
	}
}

// addTo adds the perimeter to the content of a table.
func (p perimeter) addTo(content nft.Content, t *nft.Table, peers []Peer) {
	p.addPeers(content.Elements, peers)
	c := chains(content.Chains)
	p.addArrivals(c, t)
	p.addPorts(c, t)
	p.addForwarding(c, t)
}

func (p perimeter) addPeers(elements map[string]nft.Elements, peers []Peer) {
	for _, name := range []string{setVXLANNodes, setVXLANPods, setRoutedNodes, setRoutedPods} {
		elements[name] = nft.Elements{}
	}
	isIPv6 := p.pods.Addr().Is6()
	for _, peer := range peers {
		if peer.Overlay == clusternetwork.OverlayWireGuard {
			continue
		}
		nodes, pods := elements[setVXLANNodes], elements[setVXLANPods]
		if peer.Overlay == clusternetwork.OverlayRoutes {
			nodes, pods = elements[setRoutedNodes], elements[setRoutedPods]
		}
		for cidr, address := range peer.nextHops() {
			if cidr.Addr().Is6() != isIPv6 {
				continue
			}
			if address.IsValid() {
				nodes[nft.AddrKey(address)] = ""
			}
			if p.encrypted || peer.Overlay == clusternetwork.OverlayRoutes {
				pods[nft.NetworkKey(cidr)] = ""
			}
		}
	}
}

// addArrivals filters packets before their destination is translated.
func (p perimeter) addArrivals(c chains, t *nft.Table) {
	f, reg := nft.FamilyOf(p.pods.Addr()), nft.Reg(0)
	from := func(network netip.Prefix) []expr.Any { return nft.Exprs(f.SourceAddr(reg), nft.In(reg, network)) }
	var rules [][]expr.Any
	if p.encrypted { // A peer without encryption must not speak for the pods of the other peers.
		rules = append(rules,
			nft.Exprs(nft.InIs(reg, vxlanDevice), f.FromNetworks(reg, t.Set(setVXLANPods)), nft.Accept()),
			nft.Exprs(nft.InIs(reg, vxlanDevice), from(p.pods), nft.Drop()))
	}
	rules = append(rules, p.acceptOwnInterfaces()...)
	rules = append(rules, nft.Exprs(f.FromNetworks(reg, t.Set(setRoutedPods)), nft.Accept()))
	for _, network := range p.inner { // A pod would take this client for another pod.
		rules = append(rules, nft.Exprs(from(network), nft.Drop()))
	}
	rules = append(rules,
		nft.Exprs(nft.Reply(reg), nft.Accept()),
		nft.Exprs(f.SourceAddr(reg), nft.Member(reg, t.Set(setRoutedNodes)), nft.Accept()))
	rules = append(rules, p.acceptFrom(p.trusted)...)
	for _, network := range p.inner {
		rules = append(rules, nft.Exprs(f.DestAddr(reg), nft.In(reg, network), nft.Drop()))
	}
	c.hook("perimeter-prerouting", nftables.ChainTypeFilter, nftables.ChainHookPrerouting, beforeServices, rules...)
}

// addPorts protects the node's ports that have no authentication.
func (p perimeter) addPorts(c chains, t *nft.Table) {
	f, reg := nft.FamilyOf(p.pods.Addr()), nft.Reg(0)
	const health = "perimeter-health"
	sites := slices.Concat(ofFamily(privateNetworks, p.pods), p.trusted, []netip.Prefix{p.pods})
	c.add(health, slices.Concat(p.acceptOwnInterfaces(), p.acceptFrom(sites), [][]expr.Any{nft.Drop()})...)
	rules := [][]expr.Any{
		nft.Exprs(nft.Protocol(reg), nft.DestPort(nft.Reg(1)), nft.Member(reg, t.Set(setHealthPorts)), nft.Goto(health)),
		nft.Exprs(nft.ToPort(reg, unix.IPPROTO_UDP, nodelink.ClientTunnelPort), f.SourceAddr(reg), nft.NotMember(reg, t.Set(setGateways)), nft.Drop()),
	}
	if p.vxlanPort != 0 {
		rules = append(rules,
			nft.Exprs(nft.ToPort(reg, unix.IPPROTO_UDP, p.vxlanPort), f.SourceAddr(reg), nft.NotMember(reg, t.Set(setVXLANNodes)), nft.Drop()))
	}
	c.hook("perimeter-input", nftables.ChainTypeFilter, nftables.ChainHookInput, nftables.ChainPriorityFilter, rules...)
}

func (p perimeter) addForwarding(c chains, t *nft.Table) {
	f, reg := nft.FamilyOf(p.pods.Addr()), nft.Reg(0)
	var rules [][]expr.Any
	if p.vxlanPort != 0 { // Masquerading would give a pod's own VXLAN packets the address of this node.
		rules = append(rules,
			nft.Exprs(nft.ToPort(reg, unix.IPPROTO_UDP, p.vxlanPort), f.DestAddr(reg), nft.Member(reg, t.Set(setVXLANNodes)), nft.Drop()))
	}
	if p.transit != (transit{}) {
		const crossing = "perimeter-transit"
		published := [][]expr.Any{nft.Exprs(nft.Translated(reg), nft.Accept()), nft.Exprs(nft.Reply(reg), nft.Accept())}
		c.add(crossing, slices.Concat(published, p.acceptFrom(p.trusted), [][]expr.Any{nft.Drop()})...)
		rules = append(rules, nft.Exprs(nft.InIs(reg, p.transit.public), nft.OutIs(reg, p.transit.private), nft.Goto(crossing)))
	}
	if len(rules) > 0 {
		c.hook("perimeter-forward", nftables.ChainTypeFilter, nftables.ChainHookForward, nftables.ChainPriorityFilter, rules...)
	}
}

func (p perimeter) acceptOwnInterfaces() (rules [][]expr.Any) {
	for _, name := range []string{p.bridge, wireguard.Interface, vxlanDevice, "lo", ClientsDevice} {
		rules = append(rules, nft.Exprs(nft.InIs(nft.Reg(0), name), nft.Accept()))
	}
	return rules
}

func (p perimeter) acceptFrom(networks []netip.Prefix) (rules [][]expr.Any) {
	f, reg := nft.FamilyOf(p.pods.Addr()), nft.Reg(0)
	for _, network := range networks {
		rules = append(rules, nft.Exprs(f.SourceAddr(reg), nft.In(reg, network), nft.Accept()))
	}
	return rules
}
