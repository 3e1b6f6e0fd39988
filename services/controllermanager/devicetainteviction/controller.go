package devicetainteviction

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	resourcev1 "k8s.io/api/resource/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	dra "k8s.io/dynamic-resource-allocation/resourceclaim"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

const (
	// statusInterval is the minimum time between two counts of the pods that a rule affects.
	statusInterval = 10 * time.Second
	eventReason    = "DeviceTaintManagerEviction"
)

// Controller applies the results of Decide and Condition. A request with a namespace names a pod, and one
// without names a DeviceTaintRule.
type Controller struct {
	client *sdk.Client
	events podcontrol.Recorder
	cache  cache
	// pending has the UIDs of the pods whose toleration is running out, by request.
	pending sync.Map

	// mu is held during an eviction, so that a rule's status counts the pod as either pending or evicted.
	mu     sync.Mutex
	byRule map[string]history
}

// history is what the controller remembers of a rule.
type history struct {
	uid     types.UID
	evicted int
	counted time.Time
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	return &Controller{client: client, events: events, cache: newCache(caches), byRule: map[string]history{}}
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "devicetainteviction" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{controller.For(c.ofPod), controller.For(c.ofClaim), controller.For(c.ofSlice), controller.For(c.ofRule)}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{"devicetaintrules/status", controller.Shared("pods"), controller.Shared("pods/status")}
}

func (c *Controller) ofPod(pod *corev1.Pod) []controller.Request {
	var out []controller.Request
	for name := range dra.PodClaims(pod) {
		out = append(out, controller.Self(pod)...)
		if claim, ok := c.cache.claims.Get(pod.Namespace, name); ok {
			out = append(out, c.rulesOf(claim)...)
		}
	}
	return out
}

func (c *Controller) ofClaim(claim *resourcev1.ResourceClaim) []controller.Request {
	return append(consumers(claim), c.rulesOf(claim)...)
}

func (c *Controller) rulesOf(claim *resourcev1.ResourceClaim) []controller.Request {
	var rules []controller.Request
	for _, rule := range c.cache.rules.List() {
		if selected(rule, claim) > 0 {
			rules = append(rules, controller.Self(rule)...)
		}
	}
	return rules
}

// ofSlice also handles a slice without taints, whose generation can supersede a tainted slice.
func (c *Controller) ofSlice(s *resourcev1.ResourceSlice) []controller.Request {
	var pods []controller.Request
	if tainted(s) || c.cache.poolTainted(poolOf(s)) {
		for _, claim := range c.cache.claims.ByIndex(poolIndex, poolOf(s)) {
			pods = append(pods, consumers(claim)...)
		}
	}
	return pods
}

func (c *Controller) ofRule(rule *resourcev1.DeviceTaintRule) []controller.Request {
	out := controller.Self(rule)
	for _, claim := range c.cache.claims.List() {
		if selected(rule, claim) > 0 {
			out = append(out, consumers(claim)...)
		}
	}
	return out
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	reconcile := c.reconcilePod
	if req.Namespace == "" {
		reconcile = c.reconcileRule
	}
	wait, err := reconcile(ctx, req)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		err = nil // The watch event triggers the next reconcile.
	}
	return controller.Result{RequeueAfter: wait}, err
}

func (c *Controller) reconcilePod(ctx context.Context, req controller.Request) (time.Duration, error) {
	pending, _ := c.pending.LoadAndDelete(req)
	pod, ok := c.cache.pods.Get(req.Namespace, req.Name)
	if !ok {
		return 0, nil
	}
	rules := c.cache.rules.List()
	eviction := c.cache.eviction(pod, rules)
	if eviction == nil {
		if pending == pod.UID && podstate.Active(pod) {
			c.events.Event(pod, corev1.EventTypeNormal, eventReason, "Cancelling deletion")
		}
		return 0, nil
	}
	if wait := time.Until(eviction.At); wait > 0 {
		c.pending.Store(req, pod.UID)
		return wait, nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if err := c.evict(ctx, pod); err != nil {
		return 0, fmt.Errorf("evict pod %s/%s from its tainted device: %w", pod.Namespace, pod.Name, err)
	}
	for _, rule := range rules {
		if slices.Contains(eviction.Rules, rule.UID) {
			h := c.history(rule)
			h.evicted++
			c.byRule[rule.Name] = h
		}
	}
	return 0, nil
}

// evict deletes the pod. The condition lets Jobs distinguish evictions from failures.
func (c *Controller) evict(ctx context.Context, pod *corev1.Pod) error {
	marked := pod.DeepCopy()
	marked.Status.Conditions = append(
		slices.DeleteFunc(marked.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == corev1.DisruptionTarget }),
		corev1.PodCondition{
			Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now().Rfc3339Copy(),
			Reason: "DeletionByDeviceTaintManager", Message: "Device Taint manager: deleting due to NoExecute taint",
		})
	var tx sdk.Transaction
	if _, err := tx.UpdateStatus(marked).Delete(pod).Commit(ctx, c.client); err != nil {
		return err
	}
	c.events.Event(pod, corev1.EventTypeNormal, eventReason, "Marking for deletion")
	return nil
}

// history returns what is remembered of a rule, and nothing of an earlier rule with its name. The caller holds mu.
func (c *Controller) history(rule *resourcev1.DeviceTaintRule) history {
	if h := c.byRule[rule.Name]; h.uid == rule.UID {
		return h
	}
	return history{uid: rule.UID}
}

func (c *Controller) reconcileRule(ctx context.Context, req controller.Request) (time.Duration, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	rule, ok := c.cache.rules.Get("", req.Name)
	if !ok {
		delete(c.byRule, req.Name)
		return 0, nil
	}
	h := c.history(rule)
	if old := meta.FindStatusCondition(rule.Status.Conditions, resourcev1.DeviceTaintConditionEvictionInProgress); old != nil && old.ObservedGeneration == rule.Generation {
		if rule.Spec.Taint.Effect != resourcev1.DeviceTaintEffectNoExecute {
			return 0, nil
		}
		if wait := time.Until(h.counted.Add(statusInterval)); wait > 0 {
			return wait, nil
		}
	}
	h.counted = time.Now()
	c.byRule[rule.Name] = h
	progress := c.cache.progress(rule)
	progress.Evicted = h.evicted
	if rule.Spec.Taint.Effect == resourcev1.DeviceTaintEffectNone {
		progress.Published = c.cache.published(rule)
	}
	rule = rule.DeepCopy()
	if meta.SetStatusCondition(&rule.Status.Conditions, Condition(rule, progress)) {
		if _, err := sdk.UpdateStatus(ctx, c.client, rule); err != nil {
			return 0, fmt.Errorf("update the status of DeviceTaintRule %s: %w", rule.Name, err)
		}
	}
	return 0, nil
}
