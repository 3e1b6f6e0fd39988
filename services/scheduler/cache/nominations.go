package cache

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/scheduler/core"
)

// nomination reserves capacity on a node for a pod while its victims terminate. An empty node marks a
// withdrawn nomination that the pod's status still shows.
type nomination struct {
	node    string
	victims []*core.Pod
	// observed is true once the pod's status shows the nomination. Clearing it there then clears it here.
	observed bool
}

// preempt selects victims for an unschedulable pod and nominates their node, unless earlier victims are still
// terminating. Giving up an idle ResourceClaim is preferred to preemption.
func (c *Cache) preempt(p *core.Pod, res *core.Result) {
	res.Stale = p.Devices.Stale()
	if len(res.Stale) > 0 {
		res.Freed, res.Nominated = c.clearNomination(p.Object.UID), ""
		return
	}
	if !c.awaitsVictims(p) {
		freed := c.clearNomination(p.Object.UID)
		res.Preemption = c.placer.Preempt(p, c.sorted, c.remainingBudgets())
		if res.Preemption != nil {
			n := res.Preemption.Node
			for _, uid := range n.LowerPriorityNominees(p) {
				c.withdraw(uid)
				res.Displaced = append(res.Displaced, uid)
			}
			c.nominate(p, nomination{node: n.Name, victims: res.Preemption.Victims})
		}
		if freed != c.nominated[p.Object.UID].node {
			res.Freed = freed
		}
	}
	res.Nominated = c.nominated[p.Object.UID].node
}

// awaitsVictims reports whether the pod's victims still exist on a node that can run the pod. A previous
// leader may have selected them.
func (c *Cache) awaitsVictims(p *core.Pod) bool {
	kept := c.nominated[p.Object.UID]
	n, ok := c.nodes[kept.node]
	if !ok || n.Object == nil {
		return false
	}
	return c.placer.HasTerminatingVictims(n, p) || (!c.placer.Unresolvable(n, p) && slices.ContainsFunc(kept.victims, func(v *core.Pod) bool {
		_, there := c.pods[v.Object.UID]
		return there
	}))
}

func (c *Cache) nominate(p *core.Pod, to nomination) {
	c.clearNomination(p.Object.UID)
	p.Namespaces = c.namespaces
	c.node(to.node).Nominate(p)
	c.nominated[p.Object.UID] = to
}

// clearNomination removes a pod's nomination, and returns its node or "".
func (c *Cache) clearNomination(uid types.UID) (node string) {
	kept, ok := c.nominated[uid]
	if !ok {
		return ""
	}
	delete(c.nominated, uid)
	if n, ok := c.nodes[kept.node]; ok {
		n.RemoveNomination(uid)
		c.sweep(n)
	}
	return kept.node
}

// withdraw is clearNomination for a pod that stays pending. Its nominatedNodeName is ignored until it is
// observed to be empty.
func (c *Cache) withdraw(uid types.UID) (node string) {
	node = c.clearNomination(uid)
	c.nominated[uid] = nomination{}
	return node
}

// Withdraw removes the nomination of a pod whose preemption failed, and returns the node.
func (c *Cache) Withdraw(uid types.UID) (node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.withdraw(uid)
}

// syncNomination records a pending pod's nominatedNodeName, and returns the node that this frees, if any.
func (c *Cache) syncNomination(pod *corev1.Pod) (freed string) {
	kept, ok := c.nominated[pod.UID]
	switch node := pod.Status.NominatedNodeName; {
	case ok && node == "" && (kept.observed || kept.node == ""):
		return c.clearNomination(pod.UID)
	case ok && node == kept.node:
		kept.observed = true
		c.nominated[pod.UID] = kept
	case node != "" && (!ok || kept.observed):
		c.nominate(core.NewPod(pod), nomination{node: node, observed: true})
		return kept.node
	}
	return ""
}
