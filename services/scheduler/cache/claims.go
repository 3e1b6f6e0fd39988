package cache

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/core/devices"
)

const (
	// searchTimeout limits the search for devices on one node. No other pod is placed meanwhile.
	searchTimeout = time.Second
	// After searchBurst, the searches of a namespace get one part in searchShare of the time.
	searchBurst = 2 * time.Second
	searchShare = 4
)

// searchLimiter implements devices.Limiter. It holds the time at which each namespace has its full burst again.
type searchLimiter map[string]time.Time

// Allow reports whether the namespace has time left.
func (l searchLimiter) Allow(namespace string) bool {
	return time.Until(l[namespace]) < (searchShare-1)*searchBurst
}

// Run charges the duration of a search to the namespace.
func (l searchLimiter) Run(namespace string, search func(context.Context)) {
	begin := time.Now()
	ctx, cancel := context.WithTimeout(context.Background(), searchTimeout)
	defer cancel()
	search(ctx)
	l[namespace] = begin.Add(max(l[namespace].Sub(begin), 0) + searchShare*time.Since(begin))
}

// interrupted reports whether the search for the pod's devices ran out of time.
func interrupted(p *core.Pod) bool {
	err := p.Devices.Err()
	return err != nil && (errors.Is(err, devices.ErrTimeout) || errors.Is(err, devices.ErrThrottled))
}

// resolve updates what the pod's placement depends on other than nodes and pods.
func (c *Cache) resolve(p *core.Pod) {
	p.Namespaces = c.namespaces
	p.ResolveClaims(c.volumeCache)
	if p.MayUseDevices() {
		p.ResolveDevices(c.deviceCache, time.Now())
	}
}

// RecordDevices applies a change to the device cache, and returns the nodes on which that may free devices.
// The result can be devices.AnyNode.
func (c *Cache) RecordDevices(change func(*devices.Cache)) (nodes []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deviceCache.TakeFreed() // Reverted attempts have freed nothing.
	change(c.deviceCache)
	return c.deviceCache.TakeFreed()
}

// SetNamespace records a Namespace change, and reports whether the namespace has new labels.
func (c *Cache) SetNamespace(old, now *corev1.Namespace) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now == nil {
		delete(c.namespaces, old.Name)
		delete(c.searches, old.Name)
		return false
	}
	if maps.Equal(c.namespaces[now.Name], now.Labels) {
		return false
	}
	c.namespaces[now.Name] = now.Labels
	c.placer.Restart()
	return true
}

// Wait keeps an assumed pod on its node while it waits for its volumes or devices. Place evaluates it again.
func (c *Cache) Wait(uid types.UID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.volumeCache.FinishBinding(uid)
	if c.pods[uid].assumed {
		c.waiting[uid] = true
	}
}

// StopWaiting removes a waiting pod from its node, and returns the node. It returns "" for any other pod.
func (c *Cache) StopWaiting(uid types.UID) (node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.waiting[uid] {
		node = c.pods[uid].node
		delete(c.waiting, uid)
		c.uncount(uid)
		c.withdraw(uid)
	}
	return node
}

// resume places a waiting pod again, on the same node if possible.
func (c *Cache) resume(p *core.Pod, node string) core.Result {
	uid := p.Object.UID
	delete(c.waiting, uid)
	claims := c.volumeCache.ResolveClaims(p.Object)
	if claims != nil && claims.Settling {
		return core.Result{Node: c.nodes[node], Waits: true}
	}
	c.uncount(uid)
	if why := claims.Rejected(); why != "" {
		c.withdraw(uid)
		return core.Result{RetrySoon: true, Blocked: why, Freed: node}
	}
	c.nominate(p, nomination{node: node})
	res := c.place(p, false, c.preempt)
	if res.Node != nil {
		c.assume(p, &res)
	}
	return res
}

// Waits describes the volumes and devices that a pod waits for on a node. If no cause is known, it lists the
// steps that remain for the drivers of a bound pod.
func (c *Cache) Waits(pod *corev1.Pod, node string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	volumes, mounts := c.volumeCache.Waits(pod, node)
	claims, preparations := c.deviceCache.Waits(pod)
	if n, ok := c.nodes[pod.Spec.NodeName]; ok && n.Object != nil {
		claims = append(claims, absentDevicePlugins(pod, n.Object)...)
	}
	if len(volumes)+len(claims) > 0 || pod.Spec.NodeName == "" {
		return slices.Concat(volumes, claims)
	}
	return slices.Concat(mounts, preparations)
}

// absentDevicePlugins describes the pod's extended resources that its node has, but cannot allocate.
func absentDevicePlugins(pod *corev1.Pod, node *corev1.Node) (waits []string) {
	for name, amount := range resourcehelper.PodLimits(pod, resourcehelper.PodResourcesOptions{}) {
		if allocatable, ok := node.Status.Allocatable[name]; ok && allocatable.IsZero() && !amount.IsZero() && strings.Contains(string(name), "/") {
			waits = append(waits, fmt.Sprintf("the device plugin of %s reports no healthy devices on %s; check that the plugin runs", name, node.Name))
		}
	}
	slices.Sort(waits)
	return waits
}
