package core

import (
	"cmp"
	"math"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/failover"
)

// maxCandidates limits the nodes that preemption compares, since each is simulated pod by pod. Kubernetes
// uses the same number, or a tenth of a large cluster.
const maxCandidates = 100

// Preemption is a node on which a pod would fit after lower-priority pods are evicted.
type Preemption struct {
	Node *Node
	// Victims are the pods to evict, highest priority first, including group members on other nodes.
	Victims []*Pod
	// violations is the number of victims whose eviction violates a PodDisruptionBudget.
	violations int
}

// Preempt chooses the node on which preemption for p does the least harm, respecting budgets where possible.
// It returns nil if there is no such node or p cannot preempt.
func (pl *Placer) Preempt(p *Pod, nodes []*Node, budgets []Budget) *Preemption {
	if !p.CanPreempt() {
		return nil
	}
	var best *Preemption
	var counts *topologyCounts
	looked, tried := false, 0
	for _, n := range p.eligible(nodes) {
		if !n.hasBelow(p.priority) || pl.Unresolvable(n, p) {
			continue
		}
		if !looked { // Compute the counts only once, even if they are nil.
			counts, looked = countTopology(p, nodes), true
		}
		found := pl.selectVictims(p, n, counts, budgets)
		if found == nil {
			continue
		}
		if best == nil || found.compare(best) < 0 {
			best = found
		}
		tried++
		if tried >= maxCandidates && best.violations == 0 {
			break
		}
	}
	return best
}

// FitsAfterPreemption reports whether a pod would fit on the node without the lower-priority pods.
func (pl *Placer) FitsAfterPreemption(p *Pod, n *Node, nodes []*Node) bool {
	if !p.CanPreempt() || !n.hasBelow(p.priority) || pl.Unresolvable(n, p) {
		return false
	}
	for _, other := range n.below(p.priority) {
		n.Remove(other)
		p.Claims.Move(other.Object, n.Name, -1)
		defer func() {
			n.Add(other)
			p.Claims.Move(other.Object, n.Name, 1)
		}()
	}
	return Fits(p, n, nodes)
}

// CanPreempt reports whether the pod may preempt others. A fast failover replacement may not, because its
// original may come back.
func (p *Pod) CanPreempt() bool {
	policy := p.Object.Spec.PreemptionPolicy
	return p.Blocked == "" && failover.Original(p.Object) == "" && (policy == nil || *policy != corev1.PreemptNever)
}

// Unresolvable reports whether a node rejects the pod regardless of its other pods.
func (pl *Placer) Unresolvable(n *Node, p *Pod) bool {
	if n.Object == nil || p.Blocked != "" {
		return true
	}
	for _, f := range pl.filters {
		if !f.resolvable && len(f.check(p, n)) > 0 {
			return true
		}
	}
	// As in Kubernetes, no pod is preempted for its devices.
	return !p.Claims.AvailableOn(n.Object) || len(p.Devices.Filter(n.Object)) > 0
}

func (n *Node) below(priority int32) []*Pod {
	var out []*Pod
	for _, p := range n.pods {
		if p.priority < priority {
			out = append(out, p)
		}
	}
	return out
}

func (n *Node) hasBelow(priority int32) bool {
	for p := range n.priorities {
		if p < priority {
			return true
		}
	}
	return false
}

// selectVictims finds a minimal set of victims on a node: it removes all lower-priority pods, and then
// restores as many as possible. It leaves p's topology counts unchanged.
func (pl *Placer) selectVictims(p *Pod, n *Node, counts *topologyCounts, budgets []Budget) *Preemption {
	lower := pl.victimGroups(n, p.priority)
	move := func(u *victimGroup, sign int) {
		for _, m := range u.pods {
			m.Node.account(m.Pod, int64(sign))
			if m.Node.Object != nil {
				counts.move(m.Node, m.Pod, sign)
			}
			p.Claims.Move(m.Pod.Object, m.Node.Name, sign)
		}
		u.away = sign < 0
	}
	defer func() {
		for i := range lower {
			if lower[i].away {
				move(&lower[i], 1)
			}
		}
	}()
	for i := range lower {
		move(&lower[i], -1)
	}
	fits := func() bool { return len(runFilters(pl.filters, counts, p, n)) == 0 }
	if !fits() {
		return nil
	}
	protect(lower, budgets)
	out := &Preemption{Node: n}
	for _, protected := range []bool{true, false} {
		for i := range lower {
			u := &lower[i]
			if u.violations > 0 != protected {
				continue
			}
			move(u, 1)
			if fits() {
				continue
			}
			move(u, -1)
			out.violations += u.violations
		}
	}
	for i := range lower {
		for _, m := range lower[i].pods {
			if lower[i].away {
				out.Victims = append(out.Victims, m.Pod)
			}
		}
	}
	return out
}

// started returns the pod's start time, or a time in the future if the pod has not started.
func (p *Pod) started() time.Time {
	if p.Object.Status.StartTime == nil {
		return time.Unix(math.MaxInt32, 0)
	}
	return p.Object.Status.StartTime.Time
}

// compare is negative if a does less harm than b. Kubernetes' criteria apply in order: budget violations,
// highest victim priority, sum of priorities, number of victims, and latest start time.
func (a *Preemption) compare(b *Preemption) int {
	if len(a.Victims) == 0 || len(b.Victims) == 0 {
		return cmp.Compare(len(a.Victims), len(b.Victims))
	}
	return cmp.Or(
		cmp.Compare(a.violations, b.violations),
		cmp.Compare(a.Victims[0].priority, b.Victims[0].priority),
		cmp.Compare(a.importance(), b.importance()),
		cmp.Compare(len(a.Victims), len(b.Victims)),
		b.since().Compare(a.since()),
	)
}

// since returns the earliest start time of the highest-priority victims.
func (a *Preemption) since() time.Time {
	first := a.Victims[0].started()
	for _, p := range a.Victims[1:] {
		if at := p.started(); p.priority == a.Victims[0].priority && at.Before(first) {
			first = at
		}
	}
	return first
}

// importance sums the victims' priorities, offset so that a negative priority still adds to the sum.
func (a *Preemption) importance() int64 {
	sum := int64(0)
	for _, p := range a.Victims {
		sum += int64(p.priority) + math.MaxInt32 + 1
	}
	return sum
}
