package firewall

import (
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/musterhq/muster/agent/network/forward"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/ruleset"
	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/memberaddr"
	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/ports"
)

const tcp, udp = "tcp", "udp"

// needs describes a machine's traffic.
type needs struct {
	podCIDRs []netip.Prefix
	// node is false on a machine that runs only a server, and running is true if the pod network is set up.
	node, running bool
	// machines reach all of Muster's ports. tunnels, which are nodes behind NAT, reach only authenticated ports.
	machines, tunnels []netip.Prefix
	// peers send to this node's pods without a tunnel.
	peers []netip.Prefix
	// trusted has a rule for each trusted network and Service CIDR. Cluster DNS and IPVS are behind the input hook.
	trusted   []rule
	vxlanPort int
	plugins   bool
	// With IPVS, node ports and loadBalancers pass the input hook instead of the forward hook.
	ipvs          bool
	loadBalancers []rule
	// automatic is false if the agent adds no forwarding rules. Otherwise scope, which is in scopeFile, limits them.
	automatic bool
	scope     forward.Scope
	scopeFile string
}

// rule is a rule for any hook.
type rule struct {
	forward.Rule
	protocol string
	// ports are numbers or ranges such as 80-90, in ascending order.
	ports []string
}

func span(first, last int) string { return fmt.Sprintf("%d-%d", first, last) }

// portList returns the ports in the syntax of iptables and ufw.
func (r rule) portList() string { return strings.ReplaceAll(strings.Join(r.ports, ","), "-", ":") }

// address returns an address of the rule, which is invalid if the rule applies to both families.
func (r rule) address() netip.Addr {
	if r.Source.IsValid() {
		return r.Source.Addr()
	}
	return r.Dest.Addr()
}

// memberRules returns the rules for Muster's ports, with the other machine as the source.
func (n needs) memberRules() (rules []rule) {
	gossip, wireGuard := span(memberaddr.GossipPort, memberaddr.NodeGossipPort), span(nodelink.RelayPort, nodelink.WireGuardPort)
	tcpPorts := []string{span(memberaddr.GRPCPort, memberaddr.ControllerManagerPort), gossip, strconv.Itoa(nodelink.AgentPort)}
	udpPorts := []string{wireGuard, gossip}
	if n.node && !n.plugins {
		udpPorts = append(udpPorts, strconv.Itoa(n.vxlanPort))
	}
	slices.SortFunc(udpPorts, func(a, b string) int { return firstPort(a) - firstPort(b) })
	add := func(sources []netip.Prefix, tcpPorts, udpPorts []string) {
		for _, source := range sources {
			from := forward.Rule{Source: source}
			rules = append(rules, rule{from, tcp, tcpPorts}, rule{from, udp, udpPorts})
		}
	}
	add(n.machines, tcpPorts, udpPorts)
	add(n.tunnels, []string{span(memberaddr.GRPCPort, memberaddr.RESTPort)}, []string{wireGuard})
	return rules
}

func firstPort(ports string) int {
	first, _, _ := strings.Cut(ports, "-")
	number, _ := strconv.Atoi(first)
	return number
}

// portRules returns the rules of the input hook for other machines.
func (n needs) portRules() []rule {
	rules := append(n.memberRules(), n.trusted...)
	if !n.node || !n.ipvs {
		return rules
	}
	nodePorts := []string{span(ports.NodePortFirst, ports.NodePortLast)}
	return slices.Concat(rules, []rule{{protocol: tcp, ports: nodePorts}, {protocol: udp, ports: nodePorts}}, n.loadBalancers)
}

// podRules returns the rules of the input hook for pods. They reach DNS, the API, IPVS and pods in the host's network.
func (n needs) podRules() (rules []rule) {
	if !n.node {
		return nil
	}
	if !n.plugins {
		for _, name := range []string{podnetwork.DefaultBridge, podnetwork.VXLANDevice, wireguard.Interface} {
			rules = append(rules, rule{In: name})
		}
	}
	if n.plugins || len(n.peers) > 0 {
		for _, cidr := range n.podCIDRs {
			rules = append(rules, rule{Source: cidr})
		}
	}
	return rules
}

// outputRules returns the rules of the output hook.
func (n needs) outputRules() []rule {
	rules := n.memberRules()
	for i := range rules {
		rules[i].Source, rules[i].Dest = netip.Prefix{}, rules[i].Source
	}
	for _, cidr := range n.podCIDRs {
		rules = append(rules, rule{Dest: cidr})
	}
	return rules
}

func (n needs) forwardRules() (rules []rule) {
	if !n.node {
		return nil
	}
	for _, cidr := range n.podCIDRs {
		for _, r := range (forward.Traffic{PodCIDR: cidr, Peers: n.peers, Plugins: n.plugins, External: true}).Rules() {
			rules = append(rules, rule{Rule: r})
		}
	}
	return rules
}

// rulesFor returns a hook's rules for a table, each once.
func (n needs) rulesFor(t ruleset.Table, hook string) (rules []rule) {
	all := map[string][]rule{
		ruleset.Input: append(n.podRules(), n.portRules()...), ruleset.Forward: n.forwardRules(), ruleset.Output: n.outputRules(),
	}
	for _, r := range all[hook] {
		repeated := slices.ContainsFunc(rules, func(other rule) bool { return r.Rule == other.Rule && r.ports == nil && other.ports == nil })
		if !repeated && (!r.address().IsValid() || t.Filters(r.address())) {
			rules = append(rules, r)
		}
	}
	return rules
}

// concerns reports whether the table sees the cluster's traffic.
func (n needs) concerns(t ruleset.Table) bool {
	return slices.ContainsFunc(n.podCIDRs, func(p netip.Prefix) bool { return t.Filters(p.Addr()) })
}

// isKnownTo reports whether the table has a rule for pods. A server without pods may have any rule for its ports.
func (n needs) isKnownTo(t ruleset.Table) bool {
	for _, c := range t.Chains {
		for _, r := range c.Rules {
			if r.Target == ruleset.Accept && c.Name != forward.NodeChain && slices.ContainsFunc(n.podCIDRs, r.Names) {
				return true
			}
		}
	}
	return !n.node
}

// trust admits networks to pod IPs and cluster IPs.
func (n *needs) trust(networks, serviceCIDRs []netip.Prefix) {
	n.peers = cover(n.peers, networks...)
	for _, network := range networks {
		for _, services := range serviceCIDRs {
			if network.Addr().Is6() == services.Addr().Is6() {
				n.trusted = append(n.trusted, rule{Source: network, Dest: services})
			}
		}
	}
}
