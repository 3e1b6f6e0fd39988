package cache

import (
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/scheduler/core"
)

// GroupOf returns the namespace/name of a pod's PodGroup, or "".
func GroupOf(pod *corev1.Pod) string {
	g := pod.Spec.SchedulingGroup
	if g == nil || ptr.Deref(g.PodGroupName, "") == "" {
		return ""
	}
	return pod.Namespace + "/" + *g.PodGroupName
}

// groups tracks the assigned pods of each PodGroup, and which groups are preempted as a whole.
type groups struct {
	members map[string]map[types.UID]bool
	whole   map[string]bool
}

func (g *groups) add(pod *corev1.Pod) {
	name := GroupOf(pod)
	if name == "" {
		return
	}
	if g.members[name] == nil {
		g.members[name] = map[types.UID]bool{}
	}
	g.members[name][pod.UID] = true
}

func (g *groups) remove(pod *corev1.Pod) {
	if name := GroupOf(pod); name != "" {
		delete(g.members[name], pod.UID)
		if len(g.members[name]) == 0 {
			delete(g.members, name)
		}
	}
}

// SetGroup records the disruption mode of a PodGroup.
func (c *Cache) SetGroup(g *schedulingv1beta1.PodGroup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if mode := g.Spec.DisruptionMode; mode != nil && mode.All != nil {
		c.groups.whole[g.Namespace+"/"+g.Name] = true
	}
}

// RemoveGroup forgets a PodGroup.
func (c *Cache) RemoveGroup(g *schedulingv1beta1.PodGroup) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.groups.whole, g.Namespace+"/"+g.Name)
}

// ScheduledInGroup counts a group's bound and assumed pods. Terminating pods do not count, so that their
// replacements start together.
func (c *Cache) ScheduledInGroup(group string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := 0
	for uid := range c.groups.members[group] {
		if c.pods[uid].pod.Object.DeletionTimestamp == nil {
			n++
		}
	}
	return n
}

// disruptionGroup returns the pods that must be preempted together with p.
func (c *Cache) disruptionGroup(p *core.Pod) []core.Placed {
	name := GroupOf(p.Object)
	if name == "" || !c.groups.whole[name] {
		return nil
	}
	var out []core.Placed
	for _, uid := range slices.Sorted(maps.Keys(c.groups.members[name])) {
		at := c.pods[uid]
		out = append(out, core.Placed{Pod: at.pod, Node: c.nodes[at.node]})
	}
	return out
}
