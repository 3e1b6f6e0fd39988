package loadbalancer

import (
	"cmp"
	"net/netip"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/lbpool"
)

// announce allocates pool addresses to Services, and chooses the nodes that announce them.
func (f *nodeSet) announce(pooled []*corev1.Service, o *Observed) (out []Verdict) {
	if len(pooled) == 0 {
		return nil
	}
	l, kept := newAllocator(o, pooled)
	given, lacks := map[*corev1.Service][]netip.Addr{}, map[*corev1.Service][]Problem{}
	for _, s := range requestersFirst(pooled) {
		given[s], lacks[s] = l.allocate(s, kept[s])
	}
	owners := f.owners(groupByAddress(pooled, given), kept, o)
	for _, s := range pooled {
		v := Verdict{Service: s, Status: *s.Status.DeepCopy()}
		v.Status.LoadBalancer.Ingress = nil
		addresses, problems := given[s], lacks[s]
		for _, a := range addresses {
			v.Status.LoadBalancer.Ingress = append(v.Status.LoadBalancer.Ingress,
				corev1.LoadBalancerIngress{IP: a.String(), IPMode: ptr.To(corev1.LoadBalancerIPModeVIP)})
		}
		switch owner := owners[s]; {
		case len(addresses) == 0:
			lbpool.Withdraw(&v.Status)
		case owner != "":
			lbpool.SetOwner(&v.Status, owner)
			if nodes := o.required(s); lbpool.SharingKey(s) != "" && len(nodes) > 0 && !nodes[owner] {
				problems = append(problems, Problem{"NoLocalEndpoints", "node " + owner + " announces the shared address and has no ready endpoint of the Service, which externalTrafficPolicy Local requires"})
			}
		default:
			why := noAnnouncer(s)
			lbpool.SetUnowned(&v.Status, why.Reason, why.Message)
			problems = append(problems, why)
		}
		v.explain(problems...)
		out = append(out, v)
	}
	return out
}

func noAnnouncer(s *corev1.Service) Problem {
	if isLocal(s) {
		return Problem{lbpool.NoEndpoints, "no ready node has an endpoint of the Service, which externalTrafficPolicy Local requires"}
	}
	return noNodes
}

func isLocal(s *corev1.Service) bool {
	return s.Spec.ExternalTrafficPolicy == corev1.ServiceExternalTrafficPolicyLocal
}

// followsEndpoints reports whether a node with an endpoint should announce a Service, to preserve clients' addresses.
func followsEndpoints(s *corev1.Service) bool { return isLocal(s) || dockercompat.IsPublished(s) }

// required returns the nodes that can serve a Service with the policy Local; nil if any node can.
func (o *Observed) required(s *corev1.Service) map[string]bool {
	if !isLocal(s) || o.EndpointNodes == nil {
		return nil
	}
	return o.EndpointNodes(s)
}

// serves counts the Services of a group that a node can serve.
func (o *Observed) serves(c *candidate, group []*corev1.Service) (count int) {
	if !c.ready || (o.Down != nil && o.Down(c.name)) {
		return 0
	}
	for _, s := range group {
		if nodes := o.required(s); len(c.of(s)) > 0 && (nodes == nil || nodes[c.name]) {
			count++
		}
	}
	return count
}

// score rates a node as the announcer of a group, and is 0 if the node can serve none of its Services. Among the nodes
// that serve equally many, those with endpoints of published Services are better.
func (o *Observed) score(c *candidate, group []*corev1.Service) int {
	score := o.serves(c, group) * (len(group) + 1)
	for _, s := range group {
		if score > 0 && dockercompat.IsPublished(s) && o.EndpointNodes != nil && !o.EndpointNodes(s)[c.name] {
			score--
		}
	}
	return score
}

func bestScore(group []*corev1.Service) int { return len(group) * (len(group) + 1) }

// ownerOf returns the node that announces a group now. A Service that is changing its address
// brings its node along only if no other Service of the group has one.
func ownerOf(group []*corev1.Service, kept map[*corev1.Service][]netip.Addr) (owner string) {
	for _, s := range group {
		current := lbpool.Owner(&s.Status)
		if current != "" && len(kept[s]) > 0 {
			return current
		}
		owner = cmp.Or(owner, current)
	}
	return owner
}

// owners chooses one node for each group of Services. A node keeps a group unless another has a higher
// score, to preserve connections. Otherwise the node with the fewest groups takes over.
func (f *nodeSet) owners(groups [][]*corev1.Service, kept map[*corev1.Service][]netip.Addr, o *Observed) map[*corev1.Service]string {
	present := map[string]*candidate{}
	for i := range f.nodes {
		present[f.nodes[i].name] = &f.nodes[i]
	}
	owners, load := map[*corev1.Service]string{}, map[string]int{}
	assign := func(group []*corev1.Service, node string) {
		for _, s := range group {
			owners[s] = node
		}
		load[node]++
	}
	var open [][]*corev1.Service
	for _, group := range groups {
		if c := present[ownerOf(group, kept)]; c != nil && o.score(c, group) == bestScore(group) {
			assign(group, c.name)
		} else {
			open = append(open, group)
		}
	}
	for _, group := range open {
		// The owner stays if no node is better, because this server may be the one that is partitioned.
		was, best, most := ownerOf(group, kept), "", 0
		if c := present[was]; c != nil {
			best, most = was, o.score(c, group)
		}
		for i := range f.nodes {
			c := &f.nodes[i]
			if o.Restarting != nil && o.Restarting(c.name) {
				continue // It could not announce the address.
			}
			if n := o.score(c, group); n > most || (n == most && n > 0 && best != was && load[c.name] < load[best]) {
				best, most = c.name, n
			}
		}
		if best != "" {
			assign(group, best)
		}
	}
	return owners
}
