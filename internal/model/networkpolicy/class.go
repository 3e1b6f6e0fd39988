package networkpolicy

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// classes groups peers by the set of lists that they belong to.
type classes struct {
	plan    *plan
	listsOf [][]int // by group
	names   []string
	byName  map[string]int
	ports   [][]corev1.ContainerPort // by class; nil if no policy uses named ports
	byList  [][]int                  // the classes that are in a list
}

func newClasses(p *plan) *classes {
	c := &classes{plan: p, byName: map[string]int{}, listsOf: make([][]int, len(p.groups)), byList: make([][]int, len(p.lists))}
	for i, l := range p.lists {
		for _, g := range l.groups {
			c.listsOf[g] = append(c.listsOf[g], i)
		}
	}
	return c
}

// none is the class of peers that no policy mentions.
const none = -1

// of returns the class of the peers that are in exactly these groups.
func (c *classes) of(groups []int, ports []corev1.ContainerPort) int {
	if len(groups) == 0 {
		return none
	}
	var lists []int
	for _, g := range groups {
		lists = mergeSorted(lists, c.listsOf[g])
	}
	keys := make([]string, 0, len(lists)+1)
	for _, l := range lists {
		keys = append(keys, c.plan.lists[l].name)
	}
	slices.Sort(keys)
	if len(ports) > 0 {
		var text strings.Builder
		for _, p := range ports {
			fmt.Fprintf(&text, "%s=%d/%s ", p.Name, p.ContainerPort, p.Protocol)
		}
		keys = append(keys, text.String())
	}
	name := strings.Join(keys, "")
	at, ok := c.byName[name]
	if !ok {
		at = len(c.names)
		c.byName[name] = at
		c.names, c.ports = append(c.names, name), append(c.ports, ports)
		for _, l := range lists {
			c.byList[l] = append(c.byList[l], at)
		}
	}
	return at
}

// others assigns classes to the segments, and merges adjacent segments of the same class.
func (c *classes) others(segments []segment) []Range {
	var out []Range
	for _, p := range segments {
		class := c.of(p.groups, nil)
		if n := len(out); n > 0 && out[n-1].Class == class && out[n-1].Last.Next() == p.first {
			out[n-1].Last = p.last
			continue
		}
		out = append(out, Range{p.first, p.last, class})
	}
	return out
}

// nodes assigns classes to the nodes' addresses within pod CIDRs, where they differ from the surrounding
// range's.
func (c *classes) nodes(nodes []Node, segments []segment) map[netip.Addr]int {
	out := map[netip.Addr]int{}
	for i := range nodes {
		for _, r := range nodes[i].PodRanges {
			for _, a := range nodeAddresses(r) {
				if groups := c.plan.ofNode(&nodes[i], a, segments); !slices.Equal(groups, groupsAt(segments, a)) {
					out[a] = c.of(groups, nil)
				}
			}
		}
	}
	return out
}

// pods assigns classes to pods. Pods with the same labels are evaluated once.
func (c *classes) pods(peers []peer, namespaces []*corev1.Namespace, segments []segment) map[netip.Addr]int {
	labelled := make(map[string]labels.Set, len(namespaces))
	for _, n := range namespaces {
		labelled[n.Name] = n.Labels
	}
	index, names := newIndex(c.plan.groups), c.plan.usesNamedPorts()
	type classKey struct {
		labels, ports string
		segment       int
	}
	byLabels, known := map[string][]int{}, map[classKey]int{}
	out := make(map[netip.Addr]int, len(peers))
	for _, p := range peers {
		labelKey := p.Namespace + " " + labels.Set(p.Labels).String()
		groups, ok := byLabels[labelKey]
		if !ok {
			groups = index.of(p.Pod, labelled[p.Namespace])
			byLabels[labelKey] = groups
		}
		var ports []corev1.ContainerPort
		portsText := ""
		if names {
			ports = containerPorts(p.Pod)
			portsText = fmt.Sprint(ports)
		}
		for _, a := range p.addresses {
			at := find(segments, a)
			key := classKey{labelKey, portsText, at}
			class, ok := known[key]
			if !ok {
				class = c.of(mergeSorted(groups, groupsAt(segments, a)), ports)
				known[key] = class
			}
			if class != none {
				out[a] = class
			}
		}
	}
	return out
}

// mergeSorted returns the union of two sorted sets of indexes.
func mergeSorted(some, others []int) []int {
	if len(others) == 0 {
		return some
	}
	out := slices.Concat(some, others)
	slices.Sort(out)
	return slices.Compact(out)
}

// usesNamedPorts reports whether any egress rule has a named port.
func (p *plan) usesNamedPorts() bool {
	for _, pod := range p.pods {
		for _, part := range pod.egress {
			if slices.ContainsFunc(part.rules, func(r rule) bool { return len(r.ports.names) > 0 }) {
				return true
			}
		}
	}
	return false
}
