// Package cache is the scheduler's view of nodes and their resource usage. It includes assumed pods, whose
// binding is not visible yet, so that the same capacity is never allocated twice.
package cache

import (
	"cmp"
	"errors"
	"log/slog"
	"slices"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/core/devices"
	"github.com/musterhq/muster/services/scheduler/core/storage"
)

// Cache is updated by the informers and queried by the scheduler.
type Cache struct {
	mu          sync.Mutex
	nodes       map[string]*core.Node
	sorted      []*core.Node // the existing nodes, sorted by name
	pods        map[types.UID]placed
	groups      groups
	services    services
	placer      *core.Placer
	volumeCache *storage.Cache
	deviceCache *devices.Cache
	searches    searchLimiter
	namespaces  map[string]labels.Set
	waiting     map[types.UID]bool // assumed pods that wait for their volumes or devices
	log         *slog.Logger       // for panics; may be nil

	nominated map[types.UID]nomination
	kept      bool // whether there were nominations when the last pod was placed
	budgets   map[types.UID]core.Budget
}

// placed is a pod that is counted on a node.
type placed struct {
	pod     *core.Pod
	node    string
	assumed bool
}

// New returns an empty cache. Panics are reported to logger, which may be nil.
func New(logger *slog.Logger) *Cache {
	c := &Cache{
		log: logger, nodes: map[string]*core.Node{}, pods: map[types.UID]placed{}, placer: core.NewPlacer(), volumeCache: storage.NewCache(), services: services{},
		groups:    groups{members: map[string]map[types.UID]bool{}, whole: map[string]bool{}},
		nominated: map[types.UID]nomination{}, budgets: map[types.UID]core.Budget{},
		searches: searchLimiter{}, namespaces: map[string]labels.Set{}, waiting: map[types.UID]bool{},
	}
	c.deviceCache = devices.NewCache(c.searches)
	c.placer.DisruptionGroup = c.disruptionGroup
	return c
}

// SetNode adds or updates a node.
func (c *Cache) SetNode(node *corev1.Node) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.node(node.Name)
	if n.Object == nil {
		i, _ := slices.BinarySearchFunc(c.sorted, node.Name, byName)
		c.sorted = slices.Insert(c.sorted, i, n)
	}
	c.volumeCache.SetNode(node.Name, node)
	if n.Set(node) {
		c.placer.Restart()
	}
}

// RemoveNode removes a node. Its pods stay counted until they are removed.
func (c *Cache) RemoveNode(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	n, ok := c.nodes[name]
	if !ok || n.Object == nil {
		return
	}
	n.Set(nil)
	c.volumeCache.SetNode(name, nil)
	c.deviceCache.RemoveNode(name)
	c.placer.Restart()
	if i, found := slices.BinarySearchFunc(c.sorted, name, byName); found {
		c.sorted = slices.Delete(c.sorted, i, i+1)
	}
	c.sweep(n)
}

// SetPod adds or updates a pod, and returns the node on which that frees resources, or "". An assumed pod
// stays assumed while it has no node, because its binding is in flight.
func (c *Cache) SetPod(pod *corev1.Pod) (node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if pod.Spec.NodeName == "" {
		if c.pods[pod.UID].assumed {
			return ""
		}
		return c.syncNomination(pod)
	}
	delete(c.waiting, pod.UID)
	before, now := c.pods[pod.UID], core.NewPod(pod)
	if before.node == pod.Spec.NodeName && now.CountsAs(before.pod) { // for example, a confirmed assumption
		c.discount(pod.UID)
		c.count(now, pod.Spec.NodeName, false)
		return ""
	}
	c.uncount(pod.UID)
	c.count(now, pod.Spec.NodeName, false)
	c.placer.Changed(c.nodes[pod.Spec.NodeName])
	if before.pod != nil && before.pod.Exceeds(now) {
		return before.node
	}
	return ""
}

// RemovePod removes a deleted or terminated pod, and returns the node on which that frees resources, or "".
// This may be the pod's assumed or nominated node.
func (c *Cache) RemovePod(uid types.UID) (node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	old := c.pods[uid]
	if old.pod != nil && old.pod.MayUseDevices() {
		c.deviceCache.RemovePod(old.pod.Object)
	}
	delete(c.waiting, uid)
	c.uncount(uid)
	return cmp.Or(c.clearNomination(uid), old.node)
}

// Forget reverts an assumption, unless the pod has since been observed on its node.
func (c *Cache) Forget(uid types.UID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.volumeCache.Forget(uid)
	delete(c.waiting, uid)
	if c.pods[uid].assumed {
		c.uncount(uid)
	}
}

// FinishBinding records that the pod and its volumes were bound.
func (c *Cache) FinishBinding(uid types.UID) {
	c.Record(func(b *storage.Cache) { b.FinishBinding(uid) })
}

// Record applies a change to the volume cache.
func (c *Cache) Record(change func(*storage.Cache)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(c.volumeCache)
}

// Assumed reports whether the pod was assigned to a node but not yet observed there.
func (c *Cache) Assumed(uid types.UID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.pods[uid].assumed
}

// Place chooses a node for each pod in turn and assumes the choice, so that the
// next one sees it. The results are in the order of the pods.
func (c *Cache) Place(pods []*core.Pod) []core.Result {
	c.mu.Lock()
	defer c.mu.Unlock()
	out := make([]core.Result, len(pods))
	for i, p := range pods {
		if old, known := c.pods[p.Object.UID]; known {
			if c.waiting[p.Object.UID] {
				out[i] = c.resume(p, old.node)
			} else { // The pod is already bound: the queue was stale.
				out[i] = core.Result{Node: c.nodes[old.node]}
			}
			continue
		}
		out[i] = c.place(p, false, c.preempt)
		if out[i].Node != nil {
			c.assume(p, &out[i])
		}
	}
	return out
}

// assume counts a pod on its chosen node.
func (c *Cache) assume(p *core.Pod, res *core.Result) {
	if freed := c.clearNomination(p.Object.UID); freed != res.Node.Name {
		res.Freed = freed
	}
	res.Volumes = c.volumeCache.Assume(p.Object.UID, p.Claims, res.Node.Object)
	res.Devices = p.Devices.Assume(res.Node.Object)
	res.Waits = p.Claims.Waits() || (res.Devices != nil && res.Devices.Waits)
	c.count(p, res.Node.Name, true)
}

// place chooses a node for a pod. After a panic, the pod is treated as unschedulable so that other pods are
// still placed. Set first if the placer may have missed changes. nowhere is called if no node is feasible.
func (c *Cache) place(p *core.Pod, first bool, nowhere func(*core.Pod, *core.Result)) (res core.Result) {
	defer func() {
		if cause := recover(); cause != nil {
			err := panics.Report(c.log, "placing pod "+p.Object.Namespace+"/"+p.Object.Name, cause)
			res = core.Result{Total: len(c.sorted), Blocked: err.Error()}
		}
	}()
	p.SpreadByServices(c.services.selecting)
	c.resolve(p)
	if p.Devices != nil && p.Devices.RetrySoon {
		return core.Result{RetrySoon: true}
	}
	// Placing a pod may clear its nomination.
	kept := len(c.nominated) > 0
	if first || kept || c.kept {
		c.placer.Restart()
	}
	c.kept = kept
	// Prefer the nominated node: pods may have been preempted there, or an autoscaler may have created it.
	if n, ok := c.nodes[c.nominated[p.Object.UID].node]; ok && core.Fits(p, n, c.sorted) {
		return core.Result{Total: len(c.sorted), Node: n}
	}
	res = c.placer.Next(p, c.sorted)
	if p.BlockOnDeviceError() != nil {
		res = core.Result{Total: res.Total, Blocked: p.Blocked, Nominated: c.nominated[p.Object.UID].node}
	}
	if res.Node == nil && !interrupted(p) {
		nowhere(p, &res)
	}
	if err := p.Devices.Err(); errors.Is(err, devices.ErrThrottled) && res.Preemption == nil && res.Freed == "" {
		return core.Result{RetrySoon: true}
	}
	res.Silent = p.Devices != nil && p.Devices.Generating
	res.Backoff = p.Devices.Err() != nil // The cause may be on a node where the pod never fits, so no event wakes it.
	return res
}

// Helps reports whether a pending pod should be retried after a change on the node: the pod could now run
// there, possibly by preemption, or its earlier preemption was in vain.
func (c *Cache) Helps(p *core.Pod, node string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting[p.Object.UID] {
		return false
	}
	p.Namespaces = c.namespaces
	if storage.HasClaims(p.Object) || p.MayUseDevices() {
		now := *p
		p = &now
		c.resolve(p)
	}
	n, ok := c.nodes[node]
	if (ok && core.Fits(p, n, c.sorted)) || interrupted(p) || len(p.Devices.Stale()) > 0 {
		return true
	}
	if c.nominated[p.Object.UID].node != "" {
		return !c.awaitsVictims(p)
	}
	return ok && c.placer.FitsAfterPreemption(p, n, c.sorted)
}

// Explain evaluates every node for the pod, as if the pod were unscheduled.
func (c *Cache) Explain(p *core.Pod) ([]core.Verdict, core.Result) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.explain(p)
}

func (c *Cache) explain(p *core.Pod) ([]core.Verdict, core.Result) {
	if old, known := c.pods[p.Object.UID]; known {
		c.discount(p.Object.UID)
		defer c.count(old.pod, old.node, old.assumed)
	}
	p.SpreadByServices(c.services.selecting)
	c.resolve(p)
	verdicts, res := c.placer.Explain(p, c.sorted)
	if p.BlockOnDeviceError() != nil {
		return c.placer.Explain(p, c.sorted)
	}
	return verdicts, res
}

func (c *Cache) node(name string) *core.Node {
	n, ok := c.nodes[name]
	if !ok {
		n = core.NewNode(name)
		c.nodes[name] = n
	}
	return n
}

func (c *Cache) count(p *core.Pod, node string, assumed bool) {
	c.clearNomination(p.Object.UID)
	p.Namespaces = c.namespaces
	c.node(node).Add(p)
	c.volumeCache.Use(p.Object, node)
	c.pods[p.Object.UID] = placed{pod: p, node: node, assumed: assumed}
	c.groups.add(p.Object)
}

// uncount calls discount and notifies the placer.
func (c *Cache) uncount(uid types.UID) {
	if n := c.discount(uid); n != nil {
		c.placer.Changed(n)
	}
}

// discount stops counting a pod, and returns its node, if any.
func (c *Cache) discount(uid types.UID) *core.Node {
	old, known := c.pods[uid]
	if !known {
		return nil
	}
	n := c.nodes[old.node]
	n.Remove(old.pod)
	c.volumeCache.Release(old.pod.Object, old.node)
	delete(c.pods, uid)
	c.groups.remove(old.pod.Object)
	c.sweep(n)
	return n
}

// sweep drops a node that neither exists nor has pods.
func (c *Cache) sweep(n *core.Node) {
	if n.Object == nil && n.Empty() {
		delete(c.nodes, n.Name)
	}
}

func byName(n *core.Node, name string) int { return cmp.Compare(n.Name, name) }
