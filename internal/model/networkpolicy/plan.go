package networkpolicy

import (
	"cmp"
	"crypto/sha256"
	"maps"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// plan holds the policies that apply to this node's pods.
type plan struct {
	groups []group
	byKey  map[string]int
	lists  []list
	byName map[string]int
	pods   []isolated
}

// list is the whole "from" or "to" of a rule. Peers in the same lists form one class, so a list of a thousand
// IP blocks needs no more per-pod elements than a list of one.
type list struct {
	name   string // equal for equivalent lists
	groups []int  // in plan.groups
}

// isolated is a pod with the parts of the policies that select it. A direction without parts is unrestricted.
type isolated struct {
	*Local
	ingress, egress []*part
}

// part is a policy's rules for one direction.
type part struct {
	policy string
	rules  []rule
}

type rule struct {
	list  int // in plan.lists
	ports ports
}

func newPlan(c *Cluster) *plan {
	p := &plan{byKey: map[string]int{}, byName: map[string]int{}}
	byNamespace := map[string][]*networkingv1.NetworkPolicy{}
	for _, policy := range c.Policies {
		byNamespace[policy.Namespace] = append(byNamespace[policy.Namespace], policy)
	}
	for _, list := range byNamespace {
		slices.SortFunc(list, func(a, b *networkingv1.NetworkPolicy) int { return cmp.Compare(a.Name, b.Name) })
	}
	type parts struct {
		selector        labels.Selector
		ingress, egress *part
	}
	read := map[*networkingv1.NetworkPolicy]parts{}
	for i := range c.Local {
		pod := isolated{Local: &c.Local[i]}
		if pod.Spec.HostNetwork {
			continue
		}
		for _, policy := range byNamespace[pod.Namespace] {
			found, ok := read[policy]
			if !ok {
				found.selector = selects(policy)
			}
			if !found.selector.Matches(labels.Set(pod.Labels)) {
				read[policy] = found
				continue
			}
			if found.ingress == nil && found.egress == nil { // the first pod that it selects
				found.ingress, found.egress = p.read(policy)
			}
			read[policy] = found
			if found.ingress != nil {
				pod.ingress = append(pod.ingress, found.ingress)
			}
			if found.egress != nil {
				pod.egress = append(pod.egress, found.egress)
			}
		}
		if len(pod.ingress)+len(pod.egress) > 0 {
			p.pods = append(p.pods, pod)
		}
	}
	return p
}

func selects(policy *networkingv1.NetworkPolicy) labels.Selector {
	selector, err := metav1.LabelSelectorAsSelector(&policy.Spec.PodSelector)
	if err != nil {
		return labels.Nothing() // Validation rejects invalid selectors.
	}
	return selector
}

// read parses a policy. A part is nil if the policy does not cover that direction.
func (p *plan) read(policy *networkingv1.NetworkPolicy) (ingress, egress *part) {
	spec := &policy.Spec
	// policyTypes may be empty in objects stored before the API server defaulted it.
	if len(spec.PolicyTypes) == 0 || slices.Contains(spec.PolicyTypes, networkingv1.PolicyTypeIngress) {
		ingress = &part{policy: policy.Name}
		for _, r := range spec.Ingress {
			ingress.rules = append(ingress.rules, p.rule(groupsOf(policy.Namespace, r.From), portsOf(r.Ports), false))
		}
	}
	if (len(spec.PolicyTypes) == 0 && len(spec.Egress) > 0) || slices.Contains(spec.PolicyTypes, networkingv1.PolicyTypeEgress) {
		egress = &part{policy: policy.Name}
		for _, r := range spec.Egress {
			egress.rules = append(egress.rules, p.rule(groupsOf(policy.Namespace, r.To), portsOf(r.Ports), true))
		}
	}
	return ingress, egress
}

// rule registers the groups. For egress to named ports, the peer pods must be known individually.
func (p *plan) rule(groups []group, ports ports, egress bool) rule {
	var all list
	for _, g := range groups {
		if egress && len(ports.names) > 0 && g.byAddress() {
			g.known = true
			g.key += " with their ports"
		}
		at, ok := p.byKey[g.key]
		if !ok {
			at = len(p.groups)
			p.groups = append(p.groups, g)
			p.byKey[g.key] = at
		}
		all.groups = append(all.groups, at)
	}
	return rule{p.add(all), ports}
}

// add returns the index of the list, or of an equivalent one.
func (p *plan) add(l list) int {
	keys := make([]string, 0, len(l.groups))
	for _, g := range l.groups {
		keys = append(keys, p.groups[g].key)
	}
	slices.Sort(keys)
	sum := sha256.Sum256([]byte(strings.Join(slices.Compact(keys), "\n")))
	l.name = string(sum[:])
	at, ok := p.byName[l.name]
	if !ok {
		at = len(p.lists)
		p.lists = append(p.lists, l)
		p.byName[l.name] = at
	}
	return at
}

// Scope is a set of pods that a node must watch: those that match Selector in Namespace, or in all namespaces
// if it is empty.
type Scope struct{ Namespace, Selector string }

const (
	// Above manyNamespaces, one cluster-wide watch replaces the individual ones.
	manyNamespaces = 16
	// The same applies above manySelectors, because a server evaluates every selector on each pod change.
	manySelectors = 16
)

// Scopes returns the peers that the policies of this node's pods can select. It ignores c.Peers.
func Scopes(c Cluster) []Scope {
	wanted, selectors := map[Scope]bool{}, 0
	p := newPlan(&c)
	for i := range p.groups {
		for _, s := range p.groups[i].scopes(&c) {
			if s.Selector != "" && !wanted[s] {
				selectors++
			}
			wanted[s] = true
		}
	}
	if wanted[Scope{}] || selectors > manySelectors {
		return []Scope{{}}
	}
	return slices.SortedFunc(maps.Keys(wanted), func(a, b Scope) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Selector, b.Selector))
	})
}

func (g *group) scopes(c *Cluster) []Scope {
	switch {
	case g.known && (g.everyone || slices.ContainsFunc(c.podRanges(), g.block.Overlaps)):
		return []Scope{{}}
	case g.byAddress():
		return nil
	case g.namespaces == nil:
		return []Scope{{Namespace: g.namespace}}
	case !g.pods.Empty():
		return []Scope{{Selector: g.pods.String()}}
	}
	var out []Scope
	for _, n := range c.Namespaces {
		if g.namespaces.Matches(labels.Set(n.Labels)) {
			out = append(out, Scope{Namespace: n.Name})
		}
	}
	if len(out) > manyNamespaces {
		return []Scope{{}}
	}
	return out
}
