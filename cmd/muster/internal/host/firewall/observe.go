package firewall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/membership/join"
	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/ports"
	"github.com/musterhq/muster/sdk"
)

// listTimeout is short, because the firewall may be what blocks the servers.
const listTimeout = 3 * time.Second

// sharedAddresses are those of carrier-grade NAT, which VPNs use as a private network.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

// Config describes a machine. What the kernel and the data directory show takes precedence.
type Config struct {
	// DataDir of a server, a node or both. It must be absolute, and need not exist yet.
	DataDir string
	// From are the networks of the cluster's machines, and TunnelFrom those of nodes behind NAT.
	From, TunnelFrom []netip.Prefix

	// These are the service's settings. Address is the machine's, or empty to detect it.
	Address, Overlay, ProxyMode, CNIDir string
	Networking                          clusternetwork.Choice
	Node                                network.Options
}

// cover adds those of the prefixes that no other contains.
func cover(list []netip.Prefix, prefixes ...netip.Prefix) []netip.Prefix {
	for _, p := range prefixes {
		if !slices.ContainsFunc(list, func(other netip.Prefix) bool { return other.Bits() <= p.Bits() && other.Contains(p.Addr()) }) {
			list = append(slices.Clip(list), p.Masked())
		}
	}
	return list
}

func hosts(addresses ...netip.Addr) (out []netip.Prefix) {
	for _, a := range addresses {
		if a.IsGlobalUnicast() {
			out = append(out, netip.PrefixFrom(a, a.BitLen()))
		}
	}
	return out
}

// agentDir returns the agent's directory within the data directory of a node or a machine.
func agentDir(dataDir string) string {
	if m, err := datadir.Read(dataDir); err != nil || m.Kind != datadir.Node {
		dataDir = datadir.Node.Below(dataDir)
	}
	return filepath.Join(dataDir, "agent")
}

func scopeFileOf(dataDir string) string { return forward.ScopeFile(agentDir(dataDir)) }

// observe finds out what the machine needs. The notes say what it had to assume.
func (c Config) observe(ctx context.Context, s settings) (n needs, notes []string, err error) {
	members, err := datadir.Members(c.DataDir)
	if err != nil {
		return n, nil, err
	}
	n = c.observeNode(members)
	plan, err := c.Networking.Plan()
	var servers []string
	if len(members) > 0 {
		plan, err, servers = members[0].Networking, nil, members[0].APIAddresses
		c.Overlay = overlayOf(members, c.Overlay)
	} else {
		notes = append(notes, "This machine is not in a cluster yet. Once it is, run the command again to cover its CIDRs and members.")
	}
	if err != nil {
		return n, nil, err
	}
	n.podCIDRs, n.machines, n.tunnels = plan.PodCIDRs(), s.From, s.TunnelFrom
	first, _, _ := strings.Cut(c.Address, ",")
	own, err := provision.HostAddress("from", first, provision.AddressHints{Servers: servers, IPv6: n.podCIDRs[0].Addr().Is6()})
	if len(s.From) == 0 && err == nil {
		n.machines = privateSubnet(own)
	}
	if len(n.machines) == 0 {
		notes = append(notes, "This machine has no private subnet, so only known members are allowed. For a new machine, add --from ADDRESS.")
	}
	for _, server := range servers {
		if address, err := netip.ParseAddrPort(server); err == nil && address.Addr() != own {
			n.machines = cover(n.machines, hosts(address.Addr())...)
		}
	}
	if c.Overlay == clusternetwork.OverlayRoutes || len(n.peers) > 0 {
		n.peers = cover(s.From, n.peers...)
		if len(s.From) == 0 {
			notes = append(notes, "Only known nodes may send to pod IPs. Run the command again after you add a node, or use --from.")
		}
	}
	for _, m := range members {
		if m.Kind == datadir.Node && !n.plugins {
			n.trust(m.Traffic.Trusted, plan.ServiceCIDRs())
		}
	}
	if len(members) > 0 && n.observeCluster(ctx, members[0], own) != nil {
		notes = append(notes, "No server listed the nodes and Services. Run the command again once a server responds.")
	}
	return n, notes, nil
}

// UsesWireGuard reports whether the machine's node uses WireGuard, or would by default.
func (c Config) UsesWireGuard() bool {
	members, _ := datadir.Members(c.DataDir) // Without them, the machine's own settings decide.
	return c.CNIDir == "" && cmp.Or(overlayOf(members, c.Overlay), clusternetwork.OverlayWireGuard) == clusternetwork.OverlayWireGuard
}

// overlayOf returns the overlay of the machine's node, whose own flag has a value or is empty.
func overlayOf(members []datadir.Member, flag string) string {
	i := slices.IndexFunc(members, func(m datadir.Member) bool { return m.Kind == datadir.Node })
	if i < 0 {
		return flag
	}
	return members[i].Traffic.OverlayOf(flag)
}

func (c Config) observeNode(members []datadir.Member) needs {
	dir := agentDir(c.DataDir)
	_, ipvsErr := net.InterfaceByName(podnetwork.ServicesDevice)
	n := needs{
		node:    len(members) == 0 || slices.ContainsFunc(members, func(m datadir.Member) bool { return m.Kind == datadir.Node }),
		running: network.Exists(dir), plugins: c.CNIDir != "" || network.HasPlugins(dir),
		vxlanPort: cmp.Or(c.Node.VXLANPort, podnetwork.VXLANPortInUse(), podnetwork.VXLANPort),
		automatic: !c.Node.NoForwardRules, scopeFile: forward.ScopeFile(dir),
	}
	n.ipvs = ipvsErr == nil || c.ProxyMode == proxy.ModeIPVS || (!n.running && !n.plugins && c.ProxyMode != proxy.ModeNFTables)
	peers, _ := podnetwork.RoutedPeers()
	n.peers = cover(nil, hosts(peers...)...)
	var err error
	if n.scope, err = forward.LoadScope(dir); errors.Is(err, fs.ErrNotExist) {
		n.scope = forward.All
	}
	return n
}

// privateSubnet returns the subnet of an address if that is private. A hosting provider's public subnet has strangers in it.
func privateSubnet(own netip.Addr) []netip.Prefix {
	addresses, _ := net.InterfaceAddrs()
	for _, a := range addresses {
		p, err := netip.ParsePrefix(a.String())
		if err == nil && p.Addr() == own && !p.IsSingleIP() && (own.IsPrivate() || sharedAddresses.Contains(own)) {
			return []netip.Prefix{p.Masked()}
		}
	}
	return nil
}

// observeCluster adds the other nodes, and the load balancers that IPVS serves here.
func (n *needs) observeCluster(ctx context.Context, m datadir.Member, own netip.Addr) error {
	name := provision.NodePair
	if m.Kind == datadir.Server {
		name = provision.ServerPair
	}
	pair, err := join.LoadPair(m.Dir, name)
	if err != nil {
		return err
	}
	client, err := sdk.Dial(kubeconfig.Access{GRPC: m.APIAddresses, KeyPair: pair}.Client())
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, listTimeout)
	defer cancel()
	nodes, err := sdk.List[*corev1.Node](ctx, client, sdk.ListOptions{})
	if err != nil {
		return err
	}
	n.addNodes(nodes.Items, own)
	if !n.node || !n.ipvs {
		return nil
	}
	services, err := sdk.List[*corev1.Service](ctx, client, sdk.ListOptions{})
	if err != nil {
		return fmt.Errorf("list Services: %w", err)
	}
	n.loadBalancers = loadBalancerRules(services.Items, nodes.Items, own)
	return nil
}

func (n *needs) addNodes(nodes []*corev1.Node, own netip.Addr) {
	for _, node := range nodes {
		switch link := nodelink.Of(node); {
		case link.InternalIP == own && !link.Tunnel:
		case link.Tunnel:
			if observed := hosts(link.ObservedIP); len(cover(n.machines, observed...)) > len(n.machines) {
				n.tunnels = cover(n.tunnels, observed...)
			}
		default:
			n.machines = cover(n.machines, hosts(link.InternalIP, link.ExternalIP)...)
		}
	}
}

// loadBalancerRules names each rule's address, so that port 22 of a load balancer does not open the node's own.
// IPVS serves only IPv4.
func loadBalancerRules(services []*corev1.Service, nodes []*corev1.Node, own netip.Addr) (rules []rule) {
	// A router translates this node's external address, and other nodes serve their own.
	arrivesAs := map[netip.Addr]netip.Addr{}
	for _, node := range nodes {
		link := nodelink.Of(node)
		arrivesAs[link.InternalIP], arrivesAs[link.ExternalIP] = link.InternalIP, link.InternalIP
	}
	for _, s := range services {
		addresses := slices.Clone(s.Spec.ExternalIPs)
		for _, ingress := range s.Status.LoadBalancer.Ingress {
			addresses = append(addresses, ingress.IP)
		}
		var dests []netip.Prefix
		for _, text := range addresses {
			address, _ := netip.ParseAddr(text)
			if local, ofNode := arrivesAs[address]; address.Is4() && (!ofNode || local == own) {
				dests = cover(dests, hosts(cmp.Or(local, address))...)
			}
		}
		for _, dest := range dests {
			for _, port := range s.Spec.Ports {
				isReserved := dest.Addr() == own && ports.Owner(port.Protocol, port.Port) != ""
				if port.Protocol != corev1.ProtocolSCTP && !isReserved {
					protocol := strings.ToLower(string(cmp.Or(port.Protocol, corev1.ProtocolTCP)))
					rules = append(rules, rule{forward.Rule{Dest: dest}, protocol, []string{strconv.Itoa(int(port.Port))}})
				}
			}
		}
	}
	return rules
}
