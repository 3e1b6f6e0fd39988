package core

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/services/scheduler/core/devices"
	"github.com/musterhq/muster/services/scheduler/core/storage"
)

// Result is the node chosen for a pod, or the reason why there is none.
type Result struct {
	// Node chosen; nil when no node is feasible.
	Node *Node
	// Total is the number of nodes considered.
	Total int
	// Reasons counts the rejected nodes by reason.
	Reasons map[string]int
	// Advice lists changes that would make a node feasible. Only Explain sets it.
	Advice []string
	// Blocked is Pod.Blocked. If it is set, no node was evaluated.
	Blocked string
	// MissingClaim names the PVC if Blocked says that the PVC does not exist.
	MissingClaim string
	// GangRejections are the Rejections of the pod that keeps a gang from starting, if Blocked says so.
	GangRejections []finding.Finding
	// Volumes are the bindings of the pod's PVCs on the chosen node.
	Volumes []storage.Binding
	// Devices are the pod's ResourceClaims on the chosen node, or nil.
	Devices *devices.Reservation
	// Waits is true if the pod must not be bound until its volumes and devices are ready.
	Waits bool
	// Stale are the ResourceClaims that a pod without a node must give up.
	Stale []*resourcev1.ResourceClaim
	// RetrySoon requests another attempt after a short backoff, without marking the pod unschedulable.
	RetrySoon bool
	// Backoff is true if an unschedulable pod must be retried after a backoff, without waiting for an event.
	Backoff bool
	// Silent is true if the pod gets no condition and no event. As in Kubernetes, a pod is not unschedulable
	// while its ResourceClaims are being generated.
	Silent bool
	// Preemption lists the victims to evict. Nominated is the pod's nominated node, and stays set while the
	// victims terminate.
	Preemption *Preemption
	Nominated  string
	// Freed is the pod's previously nominated node, if that differs from the chosen one.
	Freed string
	// Displaced are the lower-priority pods that lost their nomination to this one and need another node.
	Displaced []types.UID

	// taints and extended include all taints and extended resources that Reasons name, if no node is feasible.
	taints   []corev1.Taint
	extended map[corev1.ResourceName]int64
}

// Placer chooses nodes for pods. It reuses buffers, and is not safe for concurrent use.
type Placer struct {
	// DisruptionGroup returns the pods that must be preempted together with p, including p, or nil.
	DisruptionGroup func(p *Pod) []Placed

	filters []filter
	// counts, scorer and feasible belong to the last call of Place. scorer is nil if there was no choice.
	counts   *topologyCounts
	scorer   *scorer
	feasible []candidate
	series   []*series // most recently used first
	// examples has the first node that the last call of Place has rejected for each reason.
	examples []*Node
}

// NewPlacer returns a Placer with the default filters.
func NewPlacer() *Placer { return &Placer{filters: filters()} }

// Place chooses among nodes, which are sorted by name. Ties go to the node with fewer pods, and then to the
// first by name, so the result is deterministic.
func (pl *Placer) Place(p *Pod, nodes []*Node) Result {
	res := Result{Total: len(nodes), Blocked: p.Blocked}
	pl.feasible, pl.scorer = pl.feasible[:0], nil
	pl.examples = pl.examples[:0]
	if p.Blocked != "" {
		if p.Claims != nil {
			res.MissingClaim = p.Claims.Missing
		}
		return res
	}
	pl.counts = countTopology(p, nodes)
	eligible := p.eligible(nodes)
	if others := len(nodes) - len(eligible); others > 0 {
		res.Reasons = map[string]int{reasonElsewhere: others}
	}
	for i, n := range eligible {
		reasons := runFilters(pl.filters, pl.counts, p, n)
		if len(reasons) == 0 {
			if p.pinned {
				i, _ = indexOf(nodes, n.Name)
			}
			pl.feasible = append(pl.feasible, candidate{node: i, nodes: 1})
			continue
		}
		if res.Reasons == nil {
			res.Reasons = map[string]int{}
		}
		known := len(res.Reasons)
		for _, r := range reasons {
			res.Reasons[r]++
		}
		if len(res.Reasons) > known {
			pl.examples = append(pl.examples, n)
		}
	}
	switch len(pl.feasible) {
	case 0:
		res.taints = untoleratedTaints(p, pl.examples)
		res.extended = p.requests.Extended
	case 1:
		res.Node = nodes[pl.feasible[0].node]
	default:
		res.Node = nodes[pl.score(p, nodes)]
	}
	return res
}

// score scores the feasible nodes and returns the index of the best node.
func (pl *Placer) score(p *Pod, nodes []*Node) int {
	pl.scorer = newScorer(p, nodes)
	for i := range pl.feasible {
		c := &pl.feasible[i]
		c.rank, c.rating = pl.scorer.rank(c.node), pl.scorer.rate(c.node)
	}
	pl.scorer.claims = scoreClaims(p, nodes, pl.feasible)
	for i := 0; pl.scorer.claims != nil && i < len(pl.feasible); i++ {
		pl.feasible[i].score += pl.scorer.claims[pl.feasible[i].node].total()
	}
	return pl.scorer.choose(pl.feasible)
}

// Verdict is the evaluation of one node.
type Verdict struct {
	// Node name.
	Node string
	// Feasible reports whether every filter passed.
	Feasible bool
	// Reasons explain why the node is not feasible.
	Reasons []string
	// Score is the weighted mean, 0 to 100.
	Score int64
	// Scores by scorer, each 0 to 100.
	Scores map[string]int64

	pods, exact int64
}

// Explain evaluates every node, best first. Place would choose the first one.
func (pl *Placer) Explain(p *Pod, nodes []*Node) ([]Verdict, Result) {
	res := pl.Place(p, nodes)
	out := make([]Verdict, 0, len(nodes))
	if len(pl.feasible) == 1 {
		pl.score(p, nodes)
	}
	feasible := pl.feasible
	for i, n := range nodes {
		if len(feasible) == 0 || feasible[0].node != i {
			out = append(out, Verdict{Node: n.Name, Reasons: p.withDetails(n, runFilters(pl.filters, pl.counts, p, n))})
			continue
		}
		out = append(out, pl.scorer.verdict(feasible[0]))
		feasible = feasible[1:]
	}
	slices.SortStableFunc(out, func(a, b Verdict) int {
		if a.Feasible != b.Feasible {
			if a.Feasible {
				return -1
			}
			return 1
		}
		return cmp.Or(cmp.Compare(b.exact, a.exact), cmp.Compare(a.pods, b.pods), cmp.Compare(a.Node, b.Node))
	})
	if res.Node == nil {
		res.Advice = pl.Advise(p, nodes)
	}
	return out, res
}

// withDetails adds to a node's reasons which volume or device request the node cannot satisfy.
func (p *Pod) withDetails(n *Node, reasons []string) []string {
	if p.Blocked != "" {
		return reasons
	}
	if detail, _ := p.Claims.Explain(n.Object); detail != "" {
		reasons = append(reasons, detail)
	}
	if detail, _ := p.Devices.Explain(n.Object); detail != "" {
		reasons = append(reasons, detail)
	}
	return reasons
}
