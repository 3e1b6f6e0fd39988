package core

import (
	"container/heap"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
)

// series places a sequence of equivalent pods. All nodes are evaluated only for the first pod. After that,
// only the nodes that gained or lost pods are evaluated again.
//
// The result is the same as that of Place. Nodes with the same rating get the same normalized scores, so they
// share a heap, and only the top of each heap is a candidate.
type series struct {
	*scorer
	counts *topologyCounts
	// byLabels reports that a pod's labels may affect its placement.
	byLabels bool

	classes     []*nodeClass
	classByNode []*nodeClass                  // by node; nil until the node is feasible
	named       map[string]*nodeClass         // see appendClassName
	areas       map[string]*area              // see appendAreaName
	name        []byte                        // a buffer for such names
	keys        []string                      // the labels that distinguish node classes
	domains     map[topologyPair][]*nodeClass // the node classes in each topology domain
	in          []*nodeHeap                   // by node; nil if the node is infeasible
	at          []int                         // by node; the index in its heap
	dirty       []int                         // nodes to rank again: the last one chosen, and those whose pods changed
	none        *Result                       // the cached result once no node is feasible
}

// maxSeries is the number of cached series, for Deployments that roll out concurrently.
const maxSeries = 8

// equivalent reports whether b has the same feasible nodes and scores as the pods of the series.
func (s *series) equivalent(b *Pod) bool {
	a := s.pod
	return b.simple() && a.owner == b.owner && a.priority == b.priority && a.Object.Namespace == b.Object.Namespace &&
		maps.Equal(a.peers, b.peers) && (!s.byLabels || maps.Equal(a.Object.Labels, b.Object.Labels)) &&
		a.requests.equal(b.requests) && a.counted.equal(b.counted) && slices.Equal(a.ports, b.ports) && slices.Equal(a.features, b.features) &&
		equality.Semantic.DeepEqual(a.Object.Spec.Tolerations, b.Object.Spec.Tolerations) &&
		maps.Equal(a.Object.Spec.NodeSelector, b.Object.Spec.NodeSelector) &&
		equality.Semantic.DeepEqual(a.Object.Spec.Affinity, b.Object.Spec.Affinity) &&
		equality.Semantic.DeepEqual(a.Object.Spec.TopologySpreadConstraints, b.Object.Spec.TopologySpreadConstraints) && sameImages(a, b)
}

// simple reports whether the pod's placement depends only on nodes and pods.
func (p *Pod) simple() bool {
	return p.Blocked == "" && p.Claims == nil && p.Devices == nil && !p.pinned && p.Object.Spec.NodeName == ""
}

// Next is Place for a sequence of pods. Add each pod to its node before placing the next one. Call Changed
// when any other pod is added to or removed from a node, and Restart after any other change.
func (pl *Placer) Next(p *Pod, nodes []*Node) Result {
	var s *series
	if i := slices.IndexFunc(pl.series, func(s *series) bool { return s.equivalent(p) }); i >= 0 {
		s = pl.series[i]
		pl.series = slices.Delete(pl.series, i, i+1) // in case the code below panics
	}
	var res Result
	if s != nil {
		res = s.next(pl)
	} else {
		res = pl.Place(p, nodes)
		if res.Node != nil && p.simple() {
			s = pl.begin(p, nodes, res.Node)
		}
	}
	if res.Node != nil {
		pl.series = slices.DeleteFunc(pl.series, func(s *series) bool { return !s.joined(res.Node, p) })
	}
	if s != nil {
		pl.series = slices.Insert(pl.series, 0, s)
		pl.series = pl.series[:min(len(pl.series), maxSeries)]
	}
	return res
}

// Changed records that a node's pods changed other than through Next.
func (pl *Placer) Changed(n *Node) {
	pl.series = slices.DeleteFunc(pl.series, func(s *series) bool { return !s.changed(n) })
}

// Restart drops all cached series.
func (pl *Placer) Restart() { pl.series = nil }

// next chooses a node for the next pod.
func (s *series) next(pl *Placer) Result {
	s.settle(pl.filters)
	if s.none != nil {
		return *s.none
	}
	pl.feasible = s.appendCandidates(pl.feasible[:0])
	if len(pl.feasible) > 0 {
		i := s.choose(pl.feasible)
		s.dirty = append(s.dirty, i)
		return Result{Total: len(s.nodes), Node: s.nodes[i]}
	}
	res := pl.Place(s.pod, s.nodes)
	s.none = &res
	return res
}

// joined records that a pod of another series is about to be added to a node. It returns false if
// this series cannot continue.
func (s *series) joined(n *Node, p *Pod) bool { return s.tolerates(p) && s.changed(n) }

// changed records that pods were added to a node or removed. It returns false if the series cannot
// continue.
func (s *series) changed(n *Node) bool {
	if n.Object == nil {
		return true
	}
	i, found := indexOf(s.nodes, n.Name)
	if !found || s.counts != nil || s.affinityWeights != nil || len(s.dirty) > len(s.nodes) {
		return false
	}
	for _, other := range n.withAffinity {
		if !s.tolerates(other) {
			return false
		}
	}
	s.none, s.dirty = nil, append(s.dirty, i)
	return true
}

// tolerates reports whether another pod's affinity terms leave the pods of the series unaffected.
func (s *series) tolerates(other *Pod) bool {
	s.byLabels = s.byLabels || other.constraints.hasAffinity()
	return !other.constraints.affects(s.pod)
}

// begin starts a series from the results of Place for its first pod, which goes to the chosen node. It
// returns nil if nominated pods affect the pod's constraints.
func (pl *Placer) begin(p *Pod, nodes []*Node, chosen *Node) *series {
	if pl.counts != nil && slices.ContainsFunc(nodes, func(n *Node) bool { return len(n.nominated) > 0 }) {
		return nil
	}
	if pl.scorer == nil {
		pl.score(p, nodes)
	}
	s := &series{
		scorer: pl.scorer, counts: pl.counts, named: map[string]*nodeClass{}, areas: map[string]*area{}, domains: map[topologyPair][]*nodeClass{}, dirty: []int{slices.Index(nodes, chosen)},
		classByNode: make([]*nodeClass, len(nodes)), in: make([]*nodeHeap, len(nodes)), at: make([]int, len(nodes)),
	}
	s.keys = s.topologyKeys()
	s.byLabels = p.constraints.hasAffinity() || len(p.Object.Spec.TopologySpreadConstraints) > 0 ||
		slices.ContainsFunc(nodes, func(n *Node) bool { return len(n.withAffinity) > 0 })
	feasible := pl.feasible
	for i, n := range nodes {
		if len(feasible) > 0 && feasible[0].node == i {
			s.group(i).add(feasible[0].rank)
			feasible = feasible[1:]
		} else if s.counts != nil && len(runFilters(pl.filters, nil, p, n)) == 0 { // It may satisfy the constraints later.
			s.group(i).add(s.rank(i))
		}
	}
	for _, at := range s.classes {
		for _, g := range at.groups {
			heap.Init(g)
		}
	}
	return s
}

// settle ranks the nodes again that have changed since the last pod was placed.
func (s *series) settle(filters []filter) {
	for _, i := range s.dirty {
		s.move(s.nodes[i]) // If there is anything to move, only a pod of the series can have changed the node.
		s.spreadScorer.recount(i)
		if g := s.in[i]; g != nil {
			heap.Remove(g, s.at[i])
		}
		if len(runFilters(filters, nil, s.pod, s.nodes[i])) == 0 {
			heap.Push(s.group(i), s.rank(i))
		}
	}
	s.dirty = s.dirty[:0]
}

func (s *series) group(node int) *nodeHeap {
	return s.classOf(node).group(s, s.spreadScorer.onNode(node))
}

// appendCandidates appends the best feasible node of each area and rating.
func (s *series) appendCandidates(all []candidate) []candidate {
	for _, at := range s.classes {
		if at.infeasible {
			continue
		}
		for _, g := range at.groups {
			if len(g.order) > 0 {
				rated := at.rating
				rated.spreadCount = int64(g.count) // Within an area, this alone determines the spread count.
				at.area.add(g.order[0], rated, len(g.order))
			}
		}
	}
	for _, a := range s.areas {
		all, a.candidates = append(all, a.candidates...), a.candidates[:0]
	}
	return all
}
