package cache

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/musterhq/muster/services/scheduler/core"
)

// PlaceGang is Place for the pods of one gang: either at least minCount pods get a node, or none does.
// Victims are only selected if that lets the gang start.
func (c *Cache) PlaceGang(pods []*core.Pod, minCount int) []core.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.placer.Restart() // The placer does not see every tentative change.
	for _, p := range pods {
		c.resolve(p)
	}
	a, waits := c.attempt(pods), slices.ContainsFunc(pods, c.awaitsVictims)
	out, fit := a.fill(pods, func(fit, left int) bool { return waits && fit+left < minCount })
	if fit >= minCount {
		// The gang starts. Its remaining pods are scheduled independently.
		for i, p := range pods {
			if out[i].Node == nil && !out[i].RetrySoon {
				out[i] = c.place(p, true, c.preempt)
				if out[i].Node != nil {
					c.assume(p, &out[i])
				}
			}
		}
		return out
	}
	a.undo()
	if slices.ContainsFunc(out, func(res core.Result) bool { return res.RetrySoon }) {
		return slices.Repeat([]core.Result{{RetrySoon: true}}, len(pods))
	}
	blocked := fmt.Sprintf("the %d pods that must start together do not all fit: %s", minCount, firstRejection(out))
	missingClaim := firstUnplaced(out).MissingClaim
	rejections := firstUnplaced(out).Rejections()
	retries := false // The next attempt may succeed without preemption.
	for i, res := range out {
		out[i] = (core.Result{Total: len(c.sorted), Backoff: res.Backoff})
		if res.Node == nil {
			out[i].Stale = pods[i].Devices.Stale()
		}
		retries = retries || res.Backoff || len(out[i].Stale) > 0
	}
	if !waits && !retries {
		waits = c.preemptForGang(pods, minCount, out)
	}
	if waits {
		blocked = fmt.Sprintf("waiting for preempted pods to terminate, so that %d pods can start together", minCount)
		missingClaim = ""
		rejections = nil
	}
	for i, p := range pods {
		out[i].Blocked, out[i].Nominated = blocked, c.nominated[p.Object.UID].node
		out[i].MissingClaim = missingClaim
		out[i].GangRejections = rejections
		out[i].Backoff = out[i].Backoff || p.Devices.Err() != nil
	}
	return out
}

// fill places the pods in order and counts those that fit. It stops early if hopeless returns true.
func (a *attempt) fill(pods []*core.Pod, hopeless func(fit, left int) bool) (out []core.Result, fit int) {
	out, first := make([]core.Result, len(pods)), true
	for i, p := range pods {
		if hopeless(fit, len(pods)-i) {
			break
		}
		if old, known := a.pods[p.Object.UID]; known {
			out[i] = core.Result{Node: a.nodes[old.node]} // as in Place
			continue
		}
		kept := len(a.nominated) > 0
		out[i] = a.place(p, first || kept, func(*core.Pod, *core.Result) {})
		first = false
		if out[i].Node != nil {
			a.put(p, &out[i])
			fit++
		}
	}
	return out, fit
}

// firstRejection returns why the first unplaced pod fits on no node. It omits node counts, so that the status
// of a large group is rarely rewritten.
func firstRejection(results []core.Result) string {
	first := firstUnplaced(results)
	return cmp.Or(first.Blocked, strings.Join(slices.Sorted(maps.Keys(first.Reasons)), ", "), "insufficient capacity")
}

// firstUnplaced returns the first result without a node, or the zero Result.
func firstUnplaced(results []core.Result) core.Result {
	i := slices.IndexFunc(results, func(res core.Result) bool { return res.Node == nil })
	if i < 0 {
		return core.Result{}
	}
	return results[i]
}

// preemptForGang clears the pods' nominations, selects victims and nominates their nodes. It selects no
// victims if the gang still could not start.
func (c *Cache) preemptForGang(pods []*core.Pod, minCount int, out []core.Result) bool {
	for i, p := range pods {
		out[i].Freed = c.clearNomination(p.Object.UID)
	}
	return !slices.ContainsFunc(pods, func(p *core.Pod) bool { return !p.CanPreempt() }) && c.selectGangVictims(pods, minCount, out)
}

// selectGangVictims simulates placement with preemption, and records the victims and each pod's node.
func (c *Cache) selectGangVictims(pods []*core.Pod, minCount int, out []core.Result) bool {
	a, budgets, first := c.attempt(nil), c.remainingBudgets(), true
	on, by := map[int]string{}, map[int]*core.Preemption{}
	for i, p := range pods {
		if len(on)+len(pods)-i < minCount {
			break
		}
		res := c.place(p, first || len(c.nominated) > 0, func(p *core.Pod, res *core.Result) { res.Preemption = c.placer.Preempt(p, c.sorted, budgets) })
		switch found := res.Preemption; {
		case res.Node != nil:
			a.put(p, &res)
			on[i], first = res.Node.Name, false
		case found != nil:
			core.Spend(budgets, found.Victims)
			a.evict(p, found)
			on[i], by[i], first = found.Node.Name, found, true
		}
	}
	if len(on) < minCount || len(by) == 0 {
		a.undo()
		return false
	}
	spared := a.reprieve()
	var victims []*core.Pod
	for _, found := range by {
		found.Victims = slices.DeleteFunc(found.Victims, func(v *core.Pod) bool { return spared[v.Object.UID] })
		victims = append(victims, found.Victims...)
	}
	a.undo()
	for i, p := range pods {
		node, ok := on[i]
		if !ok {
			continue
		}
		out[i].Preemption = by[i]
		for _, uid := range c.node(node).LowerPriorityNominees(p) {
			c.withdraw(uid)
			out[i].Displaced = append(out[i].Displaced, uid)
		}
		// Each pod waits for all victims, so the gang starts when the last one has terminated.
		c.nominate(p, nomination{node: node, victims: victims})
		if out[i].Freed == node {
			out[i].Freed = ""
		}
	}
	return true
}

// ExplainGang is Explain for a pod in a gang that needs minCount more pods. It evaluates the nodes as if the
// other pods were already running.
func (c *Cache) ExplainGang(p *core.Pod, others []*core.Pod, minCount int) ([]core.Verdict, core.Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := c.attempt(append([]*core.Pod{p}, others...))
	defer a.undo()
	results, fit := a.fill(others[:min(len(others), minCount-1)], func(int, int) bool { return false })
	verdicts, res := c.explain(p)
	if res.Node != nil {
		fit++
	}
	if fit >= minCount {
		return verdicts, res
	}
	if i := slices.IndexFunc(results, func(res core.Result) bool { return res.Node == nil }); i >= 0 && res.Node != nil {
		res.Advice = c.placer.Advise(others[i], c.sorted)
	}
	if more := minCount - fit - 1; more > 0 {
		for i := range res.Advice {
			res.Advice[i] += fmt.Sprintf(", and do the same for %d more pod(s) of the PodGroup", more)
		}
	}
	blocked := fmt.Sprintf("only %d of the %d pods that must start together fit: %s", fit, minCount, firstRejection(append(results, res)))
	return verdicts, core.Result{Total: res.Total, Blocked: blocked, Advice: res.Advice}
}

// restore reinstates a nomination.
func (c *Cache) restore(p *core.Pod, n nomination) {
	if n.node == "" {
		c.nominated[p.Object.UID] = n
		return
	}
	c.nominate(p, n)
}
