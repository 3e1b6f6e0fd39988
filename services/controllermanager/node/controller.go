package node

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
)

const (
	// exhaustedInterval is how often allocation is retried for a node after the cluster CIDR is exhausted.
	exhaustedInterval = 5 * time.Minute
	// cidrBatch is how many nodes get a pod CIDR in one transaction. A concurrent change of any of them
	// causes a retry.
	cidrBatch = 256
)

// Controller allocates pod CIDRs, maintains node taints, and evicts pods that do not tolerate them.
type Controller struct {
	client     *sdk.Client
	events     Recorder
	cidr       netip.Prefix
	mask       int // the prefix length of a node's pod CIDR
	second     SecondPart
	nodes      *informer.Informer[*corev1.Node]
	pods       lookup.ByNode
	taints     taintTimes
	zoneHealth zoneHealth
	cidrUsage  cidrUsage
	// liveness may be nil.
	liveness *Liveness
	// led is when this instance last became the leader.
	led atomic.Pointer[time.Time]

	unreachableSeconds *int64

	// assigning serializes pod CIDR allocation. Its holder lists all nodes from the API server before it
	// picks a CIDR. It is a channel rather than a mutex so that waiters can be canceled.
	assigning chan struct{}
	// lastBatch has the nodes of the last allocation, which the cache may not reflect yet. assigning guards it.
	lastBatch []types.UID
}

// SecondPart derives a node's secondary pod CIDR from its primary one. The result is invalid in a
// single-stack cluster.
type SecondPart func(first netip.Prefix) netip.Prefix

// New creates the controller. Call it before the caches run. Each node gets a pod CIDR with prefix length
// mask from the cluster CIDR cidr; the zero prefix disables allocation.
func New(client *sdk.Client, caches *controller.Caches, events Recorder, cidr netip.Prefix, mask int, second SecondPart) *Controller {
	if second == nil {
		second = func(netip.Prefix) netip.Prefix { return netip.Prefix{} }
	}
	c := &Controller{
		client: client, events: events, cidr: cidr, mask: mask, second: second,
		nodes: controller.Cache[*corev1.Node](caches),
		pods:  lookup.Nodes(caches),

		assigning: make(chan struct{}, 1),
	}
	c.nodes.OnChange(c.taints.onChange)
	c.nodes.OnChange(c.zoneHealth.onChange)
	c.nodes.OnChange(c.cidrUsage.onChange)
	return c
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "node" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*corev1.Node]),
		controller.For(func(pod *corev1.Pod) []controller.Request {
			if pod.Spec.NodeName == "" {
				return nil
			}
			return []controller.Request{{Name: pod.Spec.NodeName}}
		}),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{"nodes", controller.Shared("pods"), controller.Shared("pods/status")}
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	node, ok := c.nodes.Get("", req.Name)
	if !ok {
		return controller.Result{}, c.assignFreed(ctx)
	}
	assigned, unassigned := c.assign(ctx, node)
	if assigned {
		// The watch event for this change triggers the next reconcile.
		return controller.Result{}, nil
	}
	// Maintain the taints even if no pod CIDR is available.
	result, err := c.syncTaints(ctx, node)
	if errors.Is(unassigned, errExhausted) {
		if result.RequeueAfter == 0 || result.RequeueAfter > exhaustedInterval {
			result.RequeueAfter = exhaustedInterval
		}
		return result, err
	}
	return result, errors.Join(unassigned, err)
}

// syncTaints updates a node's taints and labels, and applies their effects to its pods.
func (c *Controller) syncTaints(ctx context.Context, node *corev1.Node) (controller.Result, error) {
	now := time.Now()
	taints, labels := Taints(node, now.Truncate(time.Second)), MissingLabels(node)
	if len(labels) > 0 || !sameTaints(taints, node.Spec.Taints) {
		updated := node.DeepCopy()
		updated.Spec.Taints = taints
		maps.Copy(updated.Labels, labels)
		// The watch event for this update triggers the next reconcile.
		_, err := sdk.Update(ctx, c.client, updated)
		return controller.Result{}, err
	}
	if readiness(node) == corev1.ConditionTrue && !evicts(node) {
		wait, err := c.evictStranded(ctx, node, now)
		return controller.Result{RequeueAfter: wait}, err
	}
	pods := c.pods.On(node.Name)
	marked := c.markNotReady(ctx, node, pods)
	wait, evicted := c.evict(ctx, node, pods, now)
	return controller.Result{RequeueAfter: wait}, errors.Join(marked, evicted)
}

// assign allocates a pod CIDR to the node, unless it has one.
func (c *Controller) assign(ctx context.Context, node *corev1.Node) (assigned bool, err error) {
	if !c.cidr.IsValid() || node.DeletionTimestamp != nil {
		return false, nil
	}
	if node.Spec.PodCIDR != "" {
		return c.complete(ctx, node)
	}
	if c.exhausted() {
		c.warnExhausted(node)
		return false, errExhausted
	}
	select {
	case c.assigning <- struct{}{}:
	case <-ctx.Done():
		return false, ctx.Err()
	}
	defer func() { <-c.assigning }()
	if now, ok := c.nodes.Get("", node.Name); (ok && now.Spec.PodCIDR != "") || slices.Contains(c.lastBatch, node.UID) {
		return true, nil // in another node's batch
	}
	page, err := sdk.List[*corev1.Node](ctx, c.client, sdk.ListOptions{})
	if err != nil {
		return false, err
	}
	return c.assignAll(ctx, node, page.Items)
}

// assignFreed gives the pod CIDR of a deleted node to a waiting node, which would otherwise wait for its next retry.
func (c *Controller) assignFreed(ctx context.Context) error {
	if !c.cidrUsage.hasWarned() {
		return nil
	}
	for _, node := range c.nodes.List() {
		if node.Spec.PodCIDR != "" || node.DeletionTimestamp != nil {
			continue
		}
		if _, err := c.assign(ctx, node); !errors.Is(err, errExhausted) {
			return err
		}
		break
	}
	return nil
}

// assignAll allocates pod CIDRs to the node and to other nodes that lack one. When thousands of nodes join,
// this avoids listing all nodes for each.
func (c *Controller) assignAll(ctx context.Context, node *corev1.Node, all []*corev1.Node) (assigned bool, err error) {
	waiting := slices.DeleteFunc(slices.Clone(all), func(n *corev1.Node) bool { return n.Spec.PodCIDR != "" || n.DeletionTimestamp != nil })
	at := slices.IndexFunc(waiting, func(n *corev1.Node) bool { return n.UID == node.UID })
	if at < 0 {
		return false, nil
	}
	waiting[0], waiting[at] = waiting[at], waiting[0]
	cidrAllocator := newCIDRAllocator(c.cidr, c.mask, all)
	var ops []sdk.Operation
	for _, n := range waiting[:min(len(waiting), cidrBatch)] {
		p, err := cidrAllocator.take()
		if err != nil && len(ops) == 0 {
			c.warnExhausted(node)
			return false, err
		}
		if err != nil {
			break // The other nodes report this in their own reconciles.
		}
		ops = append(ops, assignOp(n, p, c.second(p)))
	}
	errs := c.client.TransactEach(ctx, ops...)
	c.lastBatch = nil
	for i, err := range errs {
		if err == nil {
			c.lastBatch = append(c.lastBatch, waiting[i].UID)
		}
	}
	return errs[0] == nil, errs[0]
}

// complete adds the secondary pod CIDR to a node that has only the primary one, because it registered again
// or predates dual-stack.
func (c *Controller) complete(ctx context.Context, node *corev1.Node) (assigned bool, err error) {
	first, err := netip.ParsePrefix(node.Spec.PodCIDR)
	if err != nil || len(node.Spec.PodCIDRs) > 1 || !c.second(first).IsValid() {
		return false, nil // Leave values from other clients unchanged.
	}
	err = c.client.TransactEach(ctx, assignOp(node, first, c.second(first)))[0]
	return err == nil, err
}

// assignOp patches a node's pod CIDRs, regardless of concurrent changes to other fields.
func assignOp(n *corev1.Node, first, second netip.Prefix) sdk.Operation {
	all := fmt.Sprintf("%q", first)
	if second.IsValid() {
		all += fmt.Sprintf(", %q", second)
	}
	patch := fmt.Appendf(nil, `{"metadata": {"uid": %q}, "spec": {"podCIDR": %q, "podCIDRs": [%s]}}`, n.UID, first, all)
	return sdk.PatchOp[*corev1.Node]("", n.Name, "", types.MergePatchType, patch)
}

// errExhausted means that all pod CIDRs are allocated.
var errExhausted = errors.New("no pod CIDR is available")

// exhausted checks the cache rather than the API server, because thousands of nodes may keep retrying.
func (c *Controller) exhausted() bool {
	return c.mask >= c.cidr.Bits() && c.cidrUsage.taken.Load() >= int64(c.maxNodes())
}

func (c *Controller) warnExhausted(node *corev1.Node) {
	if !c.cidrUsage.shouldWarn(node.UID, time.Now()) {
		return
	}
	c.events.Event(node, corev1.EventTypeWarning, "CIDRNotAvailable",
		"No pod CIDR is available in the cluster CIDR %s, which allows for %d nodes: delete the Nodes of machines that were permanently removed", c.cidr, c.maxNodes())
}

// maxNodes returns the number of pod CIDRs in the cluster CIDR.
func (c *Controller) maxNodes() int { return 1 << (c.mask - c.cidr.Bits()) }

// evicts reports whether the node has a NoExecute taint.
func evicts(node *corev1.Node) bool {
	return slices.ContainsFunc(node.Spec.Taints, func(t corev1.Taint) bool { return t.Effect == corev1.TaintEffectNoExecute })
}
