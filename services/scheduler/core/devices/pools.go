package devices

import (
	"cmp"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/dynamic-resource-allocation/structured"
	"k8s.io/utils/ptr"
)

type poolID struct{ driver, name string }

// pool is a driver's resource pool with the allocations that use its devices.
type pool struct {
	poolID
	published map[string]*resourcev1.ResourceSlice
	used      map[*resourcev1.AllocationResult]bool
	// node is the node of all slices, or AnyNode.
	node string
	// slices are the published slices with the taints of the rules, sorted by name. See Cache.slicesOf.
	slices []*resourcev1.ResourceSlice
	// contents identifies the pool and its slices, and state also the allocations. No ID is ever reused.
	contents, state uint64
}

// reach lists the pools with devices that a version of a node can access.
type reach struct {
	node  *corev1.Node
	pools []reached
}

type reached struct {
	*pool
	// mask has a byte for each slice, or for each device that selects its own nodes: 1 if it is accessible.
	mask []byte
}

// SetSlice records a ResourceSlice change.
func (c *Cache) SetSlice(old, now *resourcev1.ResourceSlice) {
	if old != nil {
		p := c.pool(poolID{old.Spec.Driver, old.Spec.Pool.Name})
		delete(p.published, old.Name)
		defer c.reindex(p)
	}
	if now != nil {
		p := c.pool(poolID{now.Spec.Driver, now.Spec.Pool.Name})
		p.published[now.Name] = now
		c.reindex(p)
	}
}

// RemoveNode forgets a deleted node.
func (c *Cache) RemoveNode(name string) { delete(c.reach, name) }

func (c *Cache) pool(id poolID) *pool {
	p := c.pools[id]
	if p == nil {
		p = &pool{poolID: id, published: map[string]*resourcev1.ResourceSlice{}, used: map[*resourcev1.AllocationResult]bool{}}
		c.pools[id] = p
	}
	return p
}

// reindex files a pool under its node after its slices changed.
func (c *Cache) reindex(p *pool) {
	if c.poolsOn[p.node][p] {
		c.invalidate(p)
		delete(c.poolsOn[p.node], p)
		if len(c.poolsOn[p.node]) == 0 {
			delete(c.poolsOn, p.node)
		}
	}
	if len(p.published) == 0 {
		c.sweep(p)
		return
	}
	nodes := sets.New[string]()
	for _, s := range p.published {
		nodes.Insert(ptr.Deref(s.Spec.NodeName, AnyNode))
	}
	p.node, _ = nodes.PopAny()
	if len(nodes) > 0 {
		p.node = AnyNode
	}
	if c.poolsOn[p.node] == nil {
		c.poolsOn[p.node] = map[*pool]bool{}
	}
	c.poolsOn[p.node][p] = true
	c.invalidate(p)
}

func (c *Cache) sweep(p *pool) {
	if len(p.published)+len(p.used) == 0 {
		delete(c.pools, p.poolID)
	}
}

// invalidate discards what was derived from a pool's slices.
func (c *Cache) invalidate(p *pool) {
	c.serial++
	p.slices, p.contents, p.state = nil, c.serial, c.serial
	c.freed[p.node] = true
	if p.node == AnyNode {
		clear(c.reach)
	}
	delete(c.reach, p.node)
}

// recount updates the pools after a claim's allocation changed.
func (c *Cache) recount(e *claim) {
	old, now := e.counted, e.allocation()
	if sameAllocation(old, now) {
		return
	}
	c.count(old, false)
	c.count(now, true)
	e.counted = now
}

func (c *Cache) count(a *resourcev1.AllocationResult, used bool) {
	if a == nil {
		return
	}
	for i := range a.Devices.Results {
		p := c.pool(poolID{a.Devices.Results[i].Driver, a.Devices.Results[i].Pool})
		c.serial++
		p.state = c.serial
		if used {
			p.used[a] = true
			continue
		}
		delete(p.used, a)
		if len(p.published) > 0 {
			c.freed[p.node] = true
		}
		c.sweep(p)
	}
}

// selectedBy reports whether a rule, which may be nil, can apply to devices of the pool.
func (p *pool) selectedBy(rule *resourcev1.DeviceTaintRule) bool {
	if rule == nil || rule.Spec.DeviceSelector == nil {
		return false
	}
	s := rule.Spec.DeviceSelector
	return ptr.Deref(s.Driver, p.driver) == p.driver && ptr.Deref(s.Pool, p.name) == p.name
}

// slicesOf returns a pool's slices with the taints of all DeviceTaintRules.
func (c *Cache) slicesOf(p *pool) []*resourcev1.ResourceSlice {
	if p.slices != nil {
		return p.slices
	}
	rules := slices.DeleteFunc(slices.Collect(maps.Values(c.rules)), func(r *resourcev1.DeviceTaintRule) bool { return !p.selectedBy(r) })
	slices.SortFunc(rules, func(a, b *resourcev1.DeviceTaintRule) int { return cmp.Compare(a.Name, b.Name) })
	for _, name := range slices.Sorted(maps.Keys(p.published)) {
		s := p.published[name]
		if len(rules) > 0 {
			s = s.DeepCopy()
		}
		for _, rule := range rules {
			for i := range s.Spec.Devices {
				if d := &s.Spec.Devices[i]; ptr.Deref(rule.Spec.DeviceSelector.Device, d.Name) == d.Name {
					d.Taints = append(d.Taints, rule.Spec.Taint)
				}
			}
		}
		p.slices = append(p.slices, s)
	}
	return p.slices
}

// complete reports whether all slices of the pool are present and have the same generation.
func (p *pool) complete() bool {
	generations := sets.New[int64]()
	for _, s := range p.published {
		if s.Spec.Pool.ResourceSliceCount != int64(len(p.published)) {
			return false
		}
		generations.Insert(s.Spec.Pool.Generation)
	}
	return len(generations) == 1
}

// reachable returns the pools with devices that a node can access, in a fixed order.
func (c *Cache) reachable(node *corev1.Node) []reached {
	if r := c.reach[node.Name]; r.node == node {
		return r.pools
	}
	var out []reached
	for p := range c.poolsOn[node.Name] {
		out = append(out, reached{pool: p})
	}
	for p := range c.poolsOn[AnyNode] {
		var mask []byte
		add := func(accessible bool) {
			mask = append(mask, 0)
			if accessible {
				mask[len(mask)-1] = 1
			}
		}
		for _, s := range c.slicesOf(p) {
			add(selects(node, s.Spec.NodeName, s.Spec.AllNodes, s.Spec.NodeSelector))
			for i := 0; ptr.Deref(s.Spec.PerDeviceNodeSelection, false) && i < len(s.Spec.Devices); i++ {
				add(accessible(node, s, &s.Spec.Devices[i]))
			}
		}
		if slices.Contains(mask, 1) {
			out = append(out, reached{p, mask})
		}
	}
	slices.SortFunc(out, func(a, b reached) int { return cmp.Or(cmp.Compare(a.driver, b.driver), cmp.Compare(a.name, b.name)) })
	c.reach[node.Name] = reach{node, out}
	return out
}

func accessible(node *corev1.Node, s *resourcev1.ResourceSlice, d *resourcev1.Device) bool {
	return selects(node, s.Spec.NodeName, s.Spec.AllNodes, s.Spec.NodeSelector) || selects(node, d.NodeName, d.AllNodes, d.NodeSelector)
}

func selects(node *corev1.Node, name *string, all *bool, selector *corev1.NodeSelector) bool {
	if selector == nil {
		return ptr.Deref(name, "") == node.Name || ptr.Deref(all, false)
	}
	ok, _ := helpers.MatchNodeSelectorTerms(node, selector) // Validation rejects invalid selectors.
	return ok
}

// allocated returns what is in use in some pools. Admin access uses up nothing.
func allocated(pools []*pool) structured.AllocatedState {
	state := structured.AllocatedState{
		AllocatedDevices: sets.New[structured.DeviceID](), AllocatedSharedDeviceIDs: sets.New[structured.SharedDeviceID](),
		AggregatedCapacity: structured.NewConsumedCapacityCollection(),
	}
	for _, p := range pools {
		for a := range p.used {
			for i := range a.Devices.Results {
				r := &a.Devices.Results[i]
				if (poolID{r.Driver, r.Pool}) != p.poolID || ptr.Deref(r.AdminAccess, false) {
					continue
				}
				id := structured.MakeDeviceID(r.Driver, r.Pool, r.Device)
				if r.ShareID == nil {
					state.AllocatedDevices.Insert(id)
					continue
				}
				state.AllocatedSharedDeviceIDs.Insert(structured.MakeSharedDeviceID(id, r.ShareID))
				if r.ConsumedCapacity != nil {
					state.AggregatedCapacity.Insert(structured.NewDeviceConsumedCapacity(id, r.ConsumedCapacity))
				}
			}
		}
	}
	return state
}
