package core

import (
	"math"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
)

const (
	reasonPodAffinity  = "node(s) didn't match pod affinity rules"
	reasonAntiAffinity = "node(s) didn't match pod anti-affinity rules"
	reasonExistingAnti = "node(s) didn't satisfy existing pods anti-affinity rules"
	reasonSpread       = "node(s) didn't match pod topology spread constraints"
	reasonSpreadLabel  = "node(s) didn't match pod topology spread constraints (missing required label)"
)

// term is a pod selector with a topology key.
type term struct {
	key        string
	selector   labels.Selector
	namespaces map[string]bool // nil: every namespace
	// namespaceSelector selects additional namespaces. It may be nil.
	namespaceSelector labels.Selector
}

func (t term) selects(p *Pod) bool {
	return (t.namespaces == nil || t.namespaces[p.Object.Namespace] ||
		(t.namespaceSelector != nil && t.namespaceSelector.Matches(p.Namespaces[p.Object.Namespace]))) && t.selector.Matches(labels.Set(p.Object.Labels))
}

// maySelect is selects for any namespace labels.
func (t term) maySelect(p *Pod) bool {
	if t.namespaceSelector != nil {
		t.namespaces = nil
	}
	return t.selects(p)
}

// spreadRule is a topology spread constraint.
type spreadRule struct {
	term
	maxSkew    int
	minDomains int
	// anyAffinity includes nodes that do not match the pod's node affinity. honorTaints excludes nodes with
	// untolerated taints.
	anyAffinity, honorTaints bool
}

func newSpreadRule(pod *corev1.Pod, c *corev1.TopologySpreadConstraint) spreadRule {
	selected := withLabelKeys(pod, c.LabelSelector, c.MatchLabelKeys, nil)
	if selected.Empty() { // Kubernetes counts no pods for an empty selector.
		selected = labels.Nothing()
	}
	return spreadRule{
		key: c.TopologyKey, selector: selected, namespaces: map[string]bool{pod.Namespace: true},
		maxSkew: int(c.MaxSkew), minDomains: int(ptr.Deref(c.MinDomains, 1)),
		anyAffinity: ptr.Deref(c.NodeAffinityPolicy, corev1.NodeInclusionPolicyHonor) == corev1.NodeInclusionPolicyIgnore,
		honorTaints: ptr.Deref(c.NodeTaintsPolicy, corev1.NodeInclusionPolicyIgnore) == corev1.NodeInclusionPolicyHonor,
	}
}

// count returns the number of selected pods on a node that are not terminating.
func (r *spreadRule) count(n *Node) (selected int) {
	for _, other := range n.pods {
		if other.Object.DeletionTimestamp == nil && r.selects(other) {
			selected++
		}
	}
	return selected
}

// includes reports whether the pods of a node count for this constraint of p.
func (r *spreadRule) includes(p *Pod, n *Node) bool {
	return (r.anyAffinity || len(nodeAffinity(p, n)) == 0) && (!r.honorTaints || len(taints(p, n)) == 0)
}

// labelled reports whether the node has every rule's topology key. Otherwise all rules ignore the node.
func labelled(n *Node, rules []spreadRule) bool {
	for _, rule := range rules {
		if _, ok := n.label(rule.key); !ok {
			return false
		}
	}
	return true
}

// constraints are a pod's inter-pod affinity terms and topology spread constraints.
type constraints struct {
	affinity, anti []term
	spread         []spreadRule
	// These only affect scores.
	preferred  []preferredTerm
	softSpread []spreadRule
}

// hasAffinity reports whether there are inter-pod affinity or anti-affinity terms.
func (r *constraints) hasAffinity() bool { return len(r.affinity)+len(r.anti)+len(r.preferred) > 0 }

// affects reports whether any inter-pod affinity or anti-affinity term selects a pod.
func (r *constraints) affects(p *Pod) bool {
	selects := func(t term) bool { return t.selects(p) }
	return slices.ContainsFunc(r.affinity, selects) || slices.ContainsFunc(r.anti, selects) ||
		slices.ContainsFunc(r.preferred, func(t preferredTerm) bool { return t.selects(p) })
}

// none reports whether there are no required constraints.
func (r *constraints) none() bool { return len(r.affinity)+len(r.anti)+len(r.spread) == 0 }

// selector parses a label selector. An invalid one selects nothing, so that the pod stays pending rather than
// running in the wrong place.
func selector(s *metav1.LabelSelector) labels.Selector {
	out, err := metav1.LabelSelectorAsSelector(s)
	if err != nil {
		return labels.Nothing()
	}
	return out
}

func termsOf(pod *corev1.Pod, in []corev1.PodAffinityTerm) []term {
	var out []term
	for _, a := range in {
		t := term{key: a.TopologyKey, selector: withLabelKeys(pod, a.LabelSelector, a.MatchLabelKeys, a.MismatchLabelKeys), namespaces: map[string]bool{}}
		for _, ns := range a.Namespaces {
			t.namespaces[ns] = true
		}
		switch {
		case a.NamespaceSelector != nil:
			t.namespaceSelector = selector(a.NamespaceSelector)
			if t.namespaceSelector.Empty() {
				t.namespaces, t.namespaceSelector = nil, nil
			}
		case len(a.Namespaces) == 0:
			t.namespaces[pod.Namespace] = true
		}
		out = append(out, t)
	}
	return out
}

// withLabelKeys adds matchLabelKeys and mismatchLabelKeys, with the pod's values, to a selector.
func withLabelKeys(pod *corev1.Pod, s *metav1.LabelSelector, match, mismatch []string) labels.Selector {
	if s == nil || len(match)+len(mismatch) == 0 {
		return selector(s)
	}
	s = s.DeepCopy()
	add := func(keys []string, op metav1.LabelSelectorOperator) {
		for _, k := range keys {
			if v, ok := pod.Labels[k]; ok {
				s.MatchExpressions = append(s.MatchExpressions, metav1.LabelSelectorRequirement{Key: k, Operator: op, Values: []string{v}})
			}
		}
	}
	add(match, metav1.LabelSelectorOpIn)
	add(mismatch, metav1.LabelSelectorOpNotIn)
	return selector(s)
}

func constraintsOf(pod *corev1.Pod) constraints {
	var r constraints
	if a := pod.Spec.Affinity; a != nil {
		if a.PodAffinity != nil {
			r.affinity = termsOf(pod, a.PodAffinity.RequiredDuringSchedulingIgnoredDuringExecution)
			r.preferred = append(r.preferred, preferredTermsOf(pod, a.PodAffinity.PreferredDuringSchedulingIgnoredDuringExecution, 1)...)
		}
		if a.PodAntiAffinity != nil {
			r.anti = termsOf(pod, a.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution)
			r.preferred = append(r.preferred, preferredTermsOf(pod, a.PodAntiAffinity.PreferredDuringSchedulingIgnoredDuringExecution, -1)...)
		}
	}
	for i := range pod.Spec.TopologySpreadConstraints {
		c := &pod.Spec.TopologySpreadConstraints[i]
		if c.WhenUnsatisfiable == corev1.DoNotSchedule {
			r.spread = append(r.spread, newSpreadRule(pod, c))
		} else {
			r.softSpread = append(r.softSpread, newSpreadRule(pod, c))
		}
	}
	return r
}

// topologyCounts are the pod counts per topology domain against which a pod's constraints are checked.
type topologyCounts struct {
	pod             *Pod
	affinity        []map[string]int // by term, then by domain
	anti            []map[string]int
	spread          []map[string]int
	least           []int                     // by spread rule
	forbidden       map[string]map[string]int // pods whose anti-affinity excludes this pod, by key and domain
	affinityMatches int                       // the pods that match the affinity, in any domain
	// expected are the counts including nominated pods, or nil if those make no difference. A node must be
	// feasible both with and without them.
	expected *topologyCounts
}

// countTopology computes a pod's topology counts. It returns nil if the pod has no required constraints and
// no other pod's anti-affinity selects it.
func countTopology(p *Pod, nodes []*Node) *topologyCounts {
	s := countAssigned(p, nodes)
	var kept []func()
	for _, n := range nodes {
		if len(n.nominated) > 0 {
			kept = append(kept, n.reserve(p))
		}
	}
	if len(kept) == 0 {
		return s
	}
	expected := countAssigned(p, nodes)
	for _, release := range kept {
		release()
	}
	if s == nil {
		return expected
	}
	s.expected = expected
	return s
}

// countAssigned is countTopology without nominated pods.
func countAssigned(p *Pod, nodes []*Node) *topologyCounts {
	r := &p.constraints
	s := &topologyCounts{pod: p, forbidden: map[string]map[string]int{},
		affinity: counters(len(r.affinity)), anti: counters(len(r.anti)), spread: counters(len(r.spread))}
	for _, n := range nodes {
		if len(r.spread) > 0 {
			s.countSpread(n)
		}
		others := n.withAffinity
		if len(r.affinity)+len(r.anti) > 0 {
			others = n.pods
		}
		if len(others) == 0 { // faster than starting an iteration
			continue
		}
		for _, other := range others {
			s.account(n, other, 1)
		}
	}
	if r.none() && len(s.forbidden) == 0 {
		return nil
	}
	s.settle()
	return s
}

// settle computes the minimum count of each spread constraint.
func (s *topologyCounts) settle() {
	s.least = s.least[:0]
	for i, rule := range s.pod.constraints.spread {
		least := math.MaxInt
		for _, v := range s.spread[i] {
			least = min(least, v)
		}
		if len(s.spread[i]) < rule.minDomains || least == math.MaxInt {
			least = 0
		}
		s.least = append(s.least, least)
	}
}

// move updates the counts after another pod is added to (sign 1) or removed from (-1) a node.
func (s *topologyCounts) move(n *Node, other *Pod, sign int) {
	for ; s != nil; s = s.expected {
		s.account(n, other, sign)
		s.shift(n, other, sign)
		s.settle()
	}
}

func (s *topologyCounts) shift(n *Node, other *Pod, sign int) {
	rules := s.pod.constraints.spread
	if other.Object.DeletionTimestamp != nil || !labelled(n, rules) {
		return
	}
	for i, rule := range rules {
		if rule.includes(s.pod, n) && rule.selects(other) {
			s.spread[i][n.Object.Labels[rule.key]] += sign
		}
	}
}

func counters(n int) []map[string]int {
	out := make([]map[string]int, n)
	for i := range out {
		out[i] = map[string]int{}
	}
	return out
}

// account adds another pod to the affinity counts, or subtracts it.
func (s *topologyCounts) account(n *Node, other *Pod, sign int) {
	r := &s.pod.constraints
	// As in Kubernetes, a pod that only some of the terms select does not count.
	if allSelect(r.affinity, other) {
		for i, t := range r.affinity {
			s.affinityMatches += tally(s.affinity[i], t.key, n, sign)
		}
	}
	for i, t := range r.anti {
		if t.selects(other) {
			tally(s.anti[i], t.key, n, sign)
		}
	}
	for _, t := range other.constraints.anti {
		if domain, ok := n.Object.Labels[t.key]; ok && t.selects(s.pod) {
			if s.forbidden[t.key] == nil {
				s.forbidden[t.key] = map[string]int{}
			}
			s.forbidden[t.key][domain] += sign
		}
	}
}

// countSpread adds the selected pods of an eligible node. It also records empty domains.
func (s *topologyCounts) countSpread(n *Node) {
	rules := s.pod.constraints.spread
	if !labelled(n, rules) {
		return
	}
	for i, rule := range rules {
		if rule.includes(s.pod, n) {
			s.spread[i][n.Object.Labels[rule.key]] += rule.count(n)
		}
	}
}

// tally adds sign to the count of the node's domain, and returns the amount added.
func tally(into map[string]int, key string, n *Node, sign int) int {
	domain, ok := n.label(key)
	if !ok {
		return 0
	}
	into[domain] += sign
	return sign
}

// reject returns the reasons why the node violates the pod's constraints, or nil.
func (s *topologyCounts) reject(n *Node) []string {
	if s == nil {
		return nil
	}
	if reasons := s.expected.reject(n); len(reasons) > 0 {
		return reasons
	}
	r, at := &s.pod.constraints, n.Object.Labels
	if !labelled(n, r.spread) {
		return reject(reasonSpreadLabel)
	}
	for i, rule := range r.spread {
		domain := at[rule.key]
		self := 0
		if rule.selects(s.pod) {
			self = 1
		}
		if s.spread[i][domain]+self-s.least[i] > rule.maxSkew {
			return reject(reasonSpread)
		}
	}
	for i, t := range r.affinity {
		domain, ok := at[t.key]
		// The first pod of a set with affinity to itself may run in any domain.
		if !ok || (s.affinity[i][domain] == 0 && !(s.affinityMatches == 0 && allSelect(r.affinity, s.pod))) {
			return reject(reasonPodAffinity)
		}
	}
	for i, t := range r.anti {
		if domain, ok := at[t.key]; ok && s.anti[i][domain] > 0 {
			return reject(reasonAntiAffinity)
		}
	}
	for key, domains := range s.forbidden {
		if domain, ok := at[key]; ok && domains[domain] > 0 {
			return reject(reasonExistingAnti)
		}
	}
	return nil
}

func allSelect(terms []term, p *Pod) bool {
	return !slices.ContainsFunc(terms, func(t term) bool { return !t.selects(p) })
}
