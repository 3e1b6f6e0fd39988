package core

import (
	"math"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
)

const (
	// The maxSkew of Kubernetes' default topology spread constraints.
	defaultHostnameSkew = 3
	defaultZoneSkew     = 5
	// notScored is the spread count of a node that gets no topology spread score.
	notScored = -1
)

// spreadScorer scores nodes by the ScheduleAnyway topology spread constraints of one pod. A pod without any
// constraint is spread across nodes and zones, away from its owner's other pods or else from the other pods
// of its Services. A nil spreadScorer scores no node.
type spreadScorer struct {
	pod   *Pod
	nodes []*Node
	axes  []axis
	// byDefault reports that the constraints are the defaults. They apply independently, whereas a
	// node must have the labels of all explicit constraints.
	byDefault bool
}

// axis counts the selected pods for one constraint.
type axis struct {
	spreadRule
	perNode bool   // each node is a domain
	cells   []cell // by node
	domains map[string]int32
	totals  []int  // selected pods, by domain
	seen    []bool // by domain, for weigh
	weight  float64
}

// cell is a node's part of an axis.
type cell struct {
	pods     int32
	domain   int32 // -1 if the node is ignored
	labelled bool
}

func newSpreadScorer(p *Pod, nodes []*Node) *spreadScorer {
	rules, byDefault := p.constraints.softSpread, len(p.Object.Spec.TopologySpreadConstraints) == 0
	if byDefault && (p.owner != (owner{}) || len(p.peers) > 0) {
		peers := term{selector: labels.SelectorFromValidatedSet(p.peers), namespaces: map[string]bool{p.Object.Namespace: true}}
		rules = []spreadRule{{term: peers, maxSkew: defaultHostnameSkew}, {term: peers, maxSkew: defaultZoneSkew}}
		rules[0].key, rules[1].key = corev1.LabelHostname, corev1.LabelTopologyZone
	}
	if len(rules) == 0 {
		return nil
	}
	s := &spreadScorer{pod: p, nodes: nodes, byDefault: byDefault}
	for _, rule := range rules {
		s.axes = append(s.axes, axis{spreadRule: rule, perNode: rule.key == corev1.LabelHostname, cells: make([]cell, len(nodes)), domains: map[string]int32{}})
	}
	for i, n := range nodes {
		ignored := !byDefault && !labelled(n, rules)
		for j := range s.axes {
			s.axes[j].cells[i] = s.axes[j].cellOf(n, ignored)
		}
		s.recount(i)
	}
	return s
}

// cellOf returns an empty cell for a node, and adds the node's domain if it is new.
func (a *axis) cellOf(n *Node, ignored bool) (c cell) {
	if ignored {
		return cell{domain: -1}
	}
	value, ok := n.label(a.key)
	c.labelled = ok
	if a.perNode {
		return c
	}
	c.domain, ok = a.domains[value]
	if !ok {
		c.domain = int32(len(a.totals))
		a.domains[value], a.totals, a.seen = c.domain, append(a.totals, 0), append(a.seen, false)
	}
	return c
}

// recount updates the counts of one node.
func (s *spreadScorer) recount(node int) {
	if s == nil {
		return
	}
	var pods int32
	for i := range s.axes {
		a := &s.axes[i]
		c := &a.cells[node]
		if c.domain < 0 {
			return
		}
		if i == 0 || !s.byDefault { // The default constraints select the same pods.
			pods = s.count(&a.spreadRule, s.nodes[node])
		}
		if !a.perNode {
			a.totals[c.domain] += int(pods - c.pods)
		}
		c.pods = pods
	}
}

func (s *spreadScorer) count(rule *spreadRule, n *Node) int32 {
	var pods int
	if s.byDefault && s.pod.owner != (owner{}) {
		pods = n.replicasOf(s.pod.owner)
	} else {
		pods = rule.count(n)
	}
	if pods > 0 && !rule.includes(s.pod, n) {
		return 0
	}
	return int32(pods)
}

// weigh weights each constraint by its number of domains among the feasible nodes, so that the
// small counts of small domains are not drowned out.
func (s *spreadScorer) weigh(feasible []candidate) {
	if s == nil {
		return
	}
	for i := range s.axes {
		a, domains := &s.axes[i], 0
		clear(a.seen)
		for j := range feasible {
			switch domain := a.cells[feasible[j].node].domain; {
			case domain < 0:
			case a.perNode:
				domains += feasible[j].nodes
			case !a.seen[domain]:
				a.seen[domain] = true
				domains++
			}
		}
		a.weight = math.Log(float64(domains + 2))
	}
}

// spreadCount is the weighted number of selected pods in a node's domains. Call weigh first.
func (s *spreadScorer) spreadCount(node int) int64 {
	if s == nil {
		return notScored
	}
	var sum float64
	for i := range s.axes {
		a := &s.axes[i]
		switch c := a.cells[node]; {
		case c.domain < 0:
			return notScored
		case !c.labelled:
		case a.perNode:
			sum += float64(c.pods)*a.weight + float64(a.maxSkew-1)
		default:
			sum += float64(a.totals[c.domain])*a.weight + float64(a.maxSkew-1)
		}
	}
	return int64(sum + 0.5)
}

// onNode returns the number of pods on the node that the hostname constraint selects, if any.
func (s *spreadScorer) onNode(node int) int {
	for i := 0; s != nil && i < len(s.axes); i++ {
		if s.axes[i].perNode {
			return int(s.axes[i].cells[node].pods)
		}
	}
	return 0
}
