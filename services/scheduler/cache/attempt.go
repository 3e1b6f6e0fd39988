package cache

import (
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/core/devices"
	"github.com/musterhq/muster/services/scheduler/core/storage"
)

// attempt is a reversible placement of pods, with preemption if necessary.
type attempt struct {
	*Cache
	kept map[types.UID]nomination // the pods' nominations before the attempt
	in   []*core.Pod
	out  []placed
	held []*devices.Reservation
}

func (c *Cache) attempt(pods []*core.Pod) *attempt {
	a := &attempt{Cache: c, kept: map[types.UID]nomination{}}
	for _, p := range pods {
		if n, ok := c.nominated[p.Object.UID]; ok {
			a.kept[p.Object.UID] = n
		}
	}
	return a
}

func (a *attempt) put(p *core.Pod, res *core.Result) {
	a.assume(p, res)
	a.in, a.held = append(a.in, p), append(a.held, res.Devices)
}

// evict removes the victims and places p on their node.
func (a *attempt) evict(p *core.Pod, by *core.Preemption) {
	for _, v := range by.Victims {
		a.out = append(a.out, a.pods[v.Object.UID])
		a.uncount(v.Object.UID)
	}
	a.put(p, &core.Result{Node: by.Node})
}

// reprieve restores and returns the victims that later evictions on their node made unnecessary. It only
// considers pods that cannot affect other nodes.
func (a *attempt) reprieve() map[types.UID]bool {
	spared := map[types.UID]bool{}
	if slices.ContainsFunc(a.in, (*core.Pod).HasPodConstraints) {
		return spared
	}
	for _, p := range a.in {
		if p.Devices != nil { // Its claims are allocated now.
			p.ResolveDevices(a.deviceCache, time.Now())
		}
	}
	slices.SortStableFunc(a.out, func(x, y placed) int { return core.ByImportance(x.pod, y.pod) })
	a.out = slices.DeleteFunc(a.out, func(v placed) bool {
		if a.groups.whole[GroupOf(v.pod.Object)] || core.HasRequiredAntiAffinity(v.pod.Object) || storage.HasClaims(v.pod.Object) {
			return false
		}
		a.count(v.pod, v.node, v.assumed)
		n := a.nodes[v.node]
		for _, p := range a.in {
			if a.Cache.pods[p.Object.UID].node != v.node {
				continue
			}
			n.Remove(p)
			fits := core.Fits(p, n, a.sorted)
			n.Add(p)
			if !fits {
				a.uncount(v.pod.Object.UID)
				return false
			}
		}
		spared[v.pod.Object.UID] = true
		return true
	})
	return spared
}

// undo reverts the attempt.
func (a *attempt) undo() {
	for _, p := range a.in {
		a.volumeCache.Forget(p.Object.UID)
		a.uncount(p.Object.UID)
	}
	for _, r := range a.held {
		a.deviceCache.Finish(r, nil)
	}
	for _, v := range a.out {
		a.count(v.pod, v.node, v.assumed)
	}
	for _, p := range a.in {
		if n, ok := a.kept[p.Object.UID]; ok {
			a.restore(p, n)
		}
	}
	a.in, a.out, a.held = nil, nil, nil
}
