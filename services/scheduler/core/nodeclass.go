package core

import (
	"encoding/binary"
	"maps"
	"slices"
)

// topologyPair is a topology key and value, which identify a topology domain.
type topologyPair [2]string

// nodeClass is a set of nodes whose labels and taints are equivalent for the pods of a series. Either all or
// none of them satisfy the pod's constraints, and only their spread counts may differ.
type nodeClass struct {
	node       int // any of the nodes
	groups     []*nodeHeap
	infeasible bool
	rating     rating
	area       *area
}

// area is a set of node classes in the same domains of all soft spread constraints other than the hostname.
// It merges their equally rated candidates, since each node may be a separate class.
type area struct{ candidates []candidate }

// mergeWindow bounds the search for an equally rated candidate. An unmerged one only costs time.
const mergeWindow = 16

func (a *area) add(r rank, rated rating, nodes int) {
	for i := len(a.candidates) - 1; i >= max(0, len(a.candidates)-mergeWindow); i-- {
		if c := &a.candidates[i]; c.rating == rated {
			c.nodes += nodes
			if r.before(c.rank) {
				c.rank = r
			}
			return
		}
	}
	a.candidates = append(a.candidates, candidate{r, rated, nodes})
}

// classOf returns the class of a node, and creates it if necessary.
func (s *series) classOf(node int) *nodeClass {
	if at := s.classByNode[node]; at != nil {
		return at
	}
	s.name = s.appendAreaName(s.name[:0], node)
	areaName := len(s.name)
	s.name = s.appendClassName(s.name, s.nodes[node])
	at := s.named[string(s.name)]
	if at == nil {
		at = &nodeClass{node: node, area: s.areas[string(s.name[:areaName])]}
		if at.area == nil {
			at.area = &area{}
			s.areas[string(s.name[:areaName])] = at.area
		}
		s.named[string(s.name)], s.classes = at, append(s.classes, at)
		for _, key := range s.keys {
			if value, ok := s.nodes[node].Object.Labels[key]; ok {
				s.domains[topologyPair{key, value}] = append(s.domains[topologyPair{key, value}], at)
			}
		}
		s.evaluate(at)
	}
	s.classByNode[node] = at
	return at
}

// appendAreaName appends bytes that are equal for the nodes of one area.
func (s *series) appendAreaName(name []byte, node int) []byte {
	for i := 0; s.spreadScorer != nil && i < len(s.spreadScorer.axes); i++ {
		c := s.spreadScorer.axes[i].cells[node]
		name = appendFlag(binary.AppendVarint(name, int64(c.domain)), c.labelled)
	}
	return name
}

// appendClassName appends bytes that distinguish the node classes of one area.
func (s *series) appendClassName(name []byte, n *Node) []byte {
	name = binary.AppendVarint(name, untoleratedPreferences(s.pod, n))
	name = binary.AppendVarint(name, preferredNodeAffinity(s.pod, n))
	for _, key := range s.keys {
		value, ok := n.label(key)
		name = appendFlag(append(name, value...), ok)
	}
	return name
}

func appendFlag(name []byte, set bool) []byte {
	if set {
		return append(name, 1)
	}
	return append(name, 0)
}

// topologyKeys returns the labels that the pod's topology counts and affinity weights depend on.
func (s *series) topologyKeys() []string {
	var out []string
	if s.affinityWeights != nil {
		out = append(out, s.affinityWeights.keys...)
	}
	if s.counts != nil {
		r := &s.pod.constraints
		for _, rule := range r.spread {
			out = append(out, rule.key)
		}
		for _, t := range slices.Concat(r.affinity, r.anti) {
			out = append(out, t.key)
		}
		out = slices.AppendSeq(out, maps.Keys(s.counts.forbidden))
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func (s *series) evaluate(at *nodeClass) {
	at.infeasible, at.rating = len(s.counts.reject(s.nodes[at.node])) > 0, s.rate(at.node)
}

// move counts one more pod of the series on a node, and evaluates the affected node classes again.
func (s *series) move(n *Node) {
	if s.affinityWeights != nil {
		s.affinityWeights.add(n, s.pod)
	}
	if s.counts != nil {
		least, alone := slices.Clone(s.counts.least), s.counts.affinityMatches == 0
		s.counts.move(n, s.pod, 1)
		if !slices.Equal(least, s.counts.least) || alone != (s.counts.affinityMatches == 0) {
			for _, at := range s.classes {
				s.evaluate(at)
			}
			return
		}
	}
	for _, key := range s.keys {
		for _, at := range s.domains[topologyPair{key, n.Object.Labels[key]}] {
			s.evaluate(at)
		}
	}
}

// group returns the nodes of the class that have count pods for the hostname constraint.
func (at *nodeClass) group(s *series, count int) *nodeHeap {
	var empty *nodeHeap
	for _, g := range at.groups {
		if g.count == count {
			return g
		}
		if len(g.order) == 0 {
			empty = g
		}
	}
	if empty == nil {
		empty = &nodeHeap{of: s}
		at.groups = append(at.groups, empty)
	}
	empty.count = count
	return empty
}
