package loadbalancer

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/version"
)

// These bound a Service's status, which repeats all ports for each node's address, must fit into one object,
// and is sent to every node.
const (
	maxNodes           = 64
	maxNodesTimesPorts = 32768
)

// nodeSet holds the nodes that accept load balancer traffic.
type nodeSet struct {
	nodes         []candidate // by name
	hostPorts     func(node string) map[Port]bool
	endpointNodes func(*corev1.Service) map[string]bool
}

type candidate struct {
	name string
	// ipv4 and ipv6 are the node's addresses; one may be missing.
	ipv4, ipv6 string
	ready      bool
}

// of returns the node's addresses in the Service's IP families.
func (c *candidate) of(s *corev1.Service) []string {
	var out []string
	if c.ipv4 != "" && slices.Contains(familiesOf(s), corev1.IPv4Protocol) {
		out = append(out, c.ipv4)
	}
	if c.ipv6 != "" && slices.Contains(familiesOf(s), corev1.IPv6Protocol) {
		out = append(out, c.ipv6)
	}
	return out
}

// among reports whether one of the node's addresses is among these.
func (c *candidate) among(addresses map[string]bool) bool {
	return addresses[c.ipv4] || addresses[c.ipv6]
}

func newNodeSet(o Observed) *nodeSet {
	f := &nodeSet{hostPorts: o.HostPorts, endpointNodes: o.EndpointNodes}
	for _, n := range o.Nodes {
		ipv4, ipv6 := addressOf(n, false), addressOf(n, true)
		_, excluded := n.Labels[corev1.LabelNodeExcludeBalancers]
		if (ipv4 == "" && ipv6 == "") || excluded || n.DeletionTimestamp != nil || !version.IsMuster(n.Status.NodeInfo.KubeletVersion) {
			continue
		}
		ready := nodestate.Ready(n)
		f.nodes = append(f.nodes, candidate{n.Name, ipv4, ipv6, ready})
	}
	slices.SortFunc(f.nodes, func(a, b candidate) int { return cmp.Compare(a.name, b.name) })
	return f
}

// addresses returns the addresses of the ready nodes on which no pod uses one of the ports. If no node is
// ready, the Service keeps its current addresses. If there are too many nodes, current ones are preferred.
func (f *nodeSet) addresses(s *corev1.Service, granted []Port) ([]string, *Problem) {
	present := map[string]bool{}
	for _, in := range s.Status.LoadBalancer.Ingress {
		present[in.IP] = true
	}
	delete(present, "") // from entries with only a hostname
	someReady := slices.ContainsFunc(f.nodes, func(c candidate) bool { return c.ready })
	var free []candidate
	var taken string
	for _, c := range f.nodes {
		if !c.ready && (someReady || !c.among(present)) {
			continue
		}
		held := f.hostPorts(c.name)
		if i := slices.IndexFunc(granted, func(p Port) bool { return held[p] }); i >= 0 {
			taken = granted[i].String()
			continue
		}
		free = append(free, c)
	}
	free = f.withPods(s, free, present)
	if most := max(1, min(maxNodes, maxNodesTimesPorts/len(s.Spec.Ports))); len(free) > most {
		slices.SortStableFunc(free, func(a, b candidate) int {
			return rank(a.among(present)) - rank(b.among(present))
		})
		free = free[:most]
		slices.SortFunc(free, func(a, b candidate) int { return cmp.Compare(a.name, b.name) })
	}
	var out []string
	for _, c := range free {
		for _, a := range c.of(s) {
			if !slices.Contains(out, a) { // nodes that share a machine share its address
				out = append(out, a)
			}
		}
	}
	switch {
	case len(out) > 0:
		return out, nil
	case len(free) > 0:
		return nil, &Problem{"NoNodes", fmt.Sprintf("no ready node has an %s address", familiesOf(s)[0])}
	case taken != "":
		return nil, &Problem{"PortInUse", fmt.Sprintf("port %s is in use as a hostPort on all nodes", taken)}
	}
	return nil, &noNodes
}

var noNodes = Problem{"NoNodes", "no ready node accepts load balancer traffic (check the label " + corev1.LabelNodeExcludeBalancers + ")"}

// withPods keeps only the nodes with a ready endpoint if externalTrafficPolicy is Local. While there are
// none, the current nodes stay, since a restarting pod is soon ready again.
func (f *nodeSet) withPods(s *corev1.Service, free []candidate, present map[string]bool) []candidate {
	if !isLocal(s) || f.endpointNodes == nil {
		return free
	}
	endpointNodes := f.endpointNodes(s)
	for _, stays := range []func(candidate) bool{
		func(c candidate) bool { return endpointNodes[c.name] },
		func(c candidate) bool { return c.among(present) },
	} {
		if some := slices.DeleteFunc(slices.Clone(free), func(c candidate) bool { return !stays(c) }); len(some) > 0 {
			return some
		}
	}
	return free
}

func rank(present bool) int {
	if present {
		return 0
	}
	return 1
}

// addressOf returns the IPv4 or IPv6 address at which clients reach a node, or "".
func addressOf(n *corev1.Node, six bool) string {
	if ip := nodelink.ConfiguredExternalIP(n); ip.IsValid() && ip.Is6() == six {
		return ip.String()
	}
	for _, a := range n.Status.Addresses {
		if ip, err := netip.ParseAddr(a.Address); a.Type == corev1.NodeInternalIP && err == nil && ip.Is6() == six {
			return a.Address
		}
	}
	return ""
}

func nodeAddresses(nodes []*corev1.Node) map[string]bool {
	own := map[string]bool{}
	for _, n := range nodes {
		own[addressOf(n, false)], own[addressOf(n, true)] = true, true
	}
	delete(own, "") // or a cloud provider's hostname entries would match
	return own
}
