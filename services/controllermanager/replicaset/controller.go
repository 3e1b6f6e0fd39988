package replicaset

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/failover"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/ownership"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
	"github.com/musterhq/muster/services/controllermanager/internal/replacement"
)

// Failures reports failed nodes. The controller's workers call it concurrently; it must not block.
type Failures interface {
	// FailoverIn returns the time until fast failover may start for the pods of a failed node.
	FailoverIn(node *corev1.Node, now time.Time) (wait time.Duration, failed bool)
}

// Controller applies the plans of Decide to objects of one kind.
type Controller[T sdk.Object] struct {
	of      replicated[T]
	client  *sdk.Client
	sets    lookup.ByOwner[T]
	pods    lookup.ByOwner[*corev1.Pod]
	control *podcontrol.Control
	// reconcileDone must be called after each reconcile; see lookup.OnDelete.
	reconcileDone func(T)

	failures    Failures
	eligibility eligibility
	nodes       *informer.Informer[*corev1.Node]
	byNode      lookup.ByNode
	restarts    replacement.Reader
}

// New creates the ReplicaSet controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder, failures Failures) *Controller[*appsv1.ReplicaSet] {
	return newController(replicaSets, client, caches, events, failures)
}

// NewForReplicationControllers creates the controller for ReplicationControllers.
func NewForReplicationControllers(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder, failures Failures) *Controller[*corev1.ReplicationController] {
	return newController(replicationControllers, client, caches, events, failures)
}

func newController[T sdk.Object](of replicated[T], client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder, failures Failures) *Controller[T] {
	pods := lookup.Owners[*corev1.Pod](caches)
	c := &Controller[T]{
		of: of, client: client, sets: lookup.Owners[T](caches), pods: pods, control: podcontrol.New(client, pods, events),
		failures: failures, eligibility: newEligibility(caches), nodes: controller.Cache[*corev1.Node](caches), byNode: lookup.Nodes(caches),
		restarts: replacement.NewReader(caches),
	}
	c.reconcileDone = lookup.OnDelete(c.sets.Informer, c.control.Drop)
	return c
}

// Name implements controller.Controller.
func (c *Controller[T]) Name() string { return strings.ToLower(c.of.kind.Kind) }

// Inputs implements controller.Controller.
func (c *Controller[T]) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[T]),
		controller.For(ownership.OwnersOf[*corev1.Pod](c.of.kind.GroupKind(), c.sets.List, c.of.selector)),
		controller.For(c.ofNode),
		controller.For(c.ofDeployment),
		controller.Reads[*corev1.PersistentVolumeClaim](),
		controller.Reads[*corev1.PersistentVolume](),
	}
}

// ofNode finds the sets with a pod on a node that is not Ready. It is called with the node
// before and after each change, so it also sees a node recover.
func (c *Controller[T]) ofNode(node *corev1.Node) (sets []controller.Request) {
	if nodestate.Ready(node) {
		return nil
	}
	owner := controller.ControlledBy[*corev1.Pod](c.of.kind.GroupKind())
	for _, pod := range c.byNode.On(node.Name) {
		sets = append(sets, owner(pod)...)
	}
	return sets
}

// ofDeployment finds the sets whose restart or numbers depend on a Deployment. Its status changes with each of its sets.
func (c *Controller[T]) ofDeployment(d *appsv1.Deployment) (sets []controller.Request) {
	if d.Annotations[configrestart.Annotation] == "" && numbering.Of(d, nil) == nil {
		return nil
	}
	for _, rs := range c.sets.Of(d.UID) {
		sets = append(sets, controller.Request{Namespace: d.Namespace, Name: rs.GetName()})
	}
	return sets
}

// Outputs implements controller.Controller.
func (c *Controller[T]) Outputs() []string {
	return []string{c.of.resource + "/status", controller.Shared("pods")}
}

// Reconcile implements controller.Controller.
func (c *Controller[T]) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	object, ok := c.sets.Get(req.Namespace, req.Name)
	if !ok {
		return controller.Result{}, nil
	}
	ctx, release := batch.Admit(ctx, batch.Size(object))
	defer release()
	rs := set[T]{object, c.of.set(object)}
	defer c.reconcileDone(object)
	selector, err := metav1.LabelSelectorAsSelector(rs.Spec.Selector)
	if err != nil {
		return controller.Result{}, fmt.Errorf("read selector of %s %s/%s: %w", c.of.kind.Kind, rs.Namespace, rs.Name, err)
	}
	candidates := c.pods.Candidates(rs)
	pods := ownership.Sort(rs, selector, candidates)
	pods.Adopt = slices.DeleteFunc(pods.Adopt, podstate.Terminal)
	if len(pods.Adopt)+len(pods.Release) > 0 {
		// The watch event for this change triggers the next reconcile.
		return controller.Result{}, ownership.Claim(ctx, c.client, rs.object, c.of.kind, pods)
	}
	now := time.Now()
	plan, err := c.plan(ctx, rs, candidates, pods.Owned, now)
	if err != nil {
		return controller.Result{}, err
	}
	labelled := c.control.Label(ctx, pods.Owned, plan.Numbers)
	reason, acted := c.act(ctx, rs, plan)
	status := plan.Status
	status.Conditions = FailureCondition(status.Conditions, reason, acted, now.Truncate(time.Second))
	// Ignore status fields that the kind does not have.
	if next := c.of.withStatus(object, status); !SameStatus(c.of.set(next).Status, rs.Status) {
		if _, err := sdk.UpdateStatus(ctx, c.client, next); err != nil && !apierrors.IsNotFound(err) {
			return controller.Result{}, errors.Join(acted, err)
		}
	}
	return controller.Result{RequeueAfter: c.control.Next(rs, plan.RequeueAfter)}, errors.Join(acted, labelled)
}

// plan calls Decide with the pending creations and deletions. candidates is this reconcile's snapshot of the
// cache, and owned is the set's share of it.
func (c *Controller[T]) plan(ctx context.Context, rs set[T], candidates, owned []*corev1.Pod, now time.Time) (Plan, error) {
	pendingCreates, err := c.control.PendingCreates(ctx, rs, candidates, now)
	if err != nil {
		return Plan{}, err
	}
	pendingDeletes := c.control.PendingDeletes(rs, owned, now)
	var pendingReplacements []string
	for _, pod := range pendingCreates {
		if original := failover.Original(pod); original != "" {
			pendingReplacements = append(pendingReplacements, original)
		}
	}
	return Decide(Observed{
		Set: rs.ReplicaSet, Pods: owned, Related: c.related(rs), PendingCreates: len(pendingCreates), PendingReplacements: pendingReplacements, Now: now,
		Restart:           c.restart(rs, owned),
		Numbering:         c.numbering(rs, pendingCreates),
		PendingDeletes:    func(pod *corev1.Pod) bool { return pendingDeletes[pod.UID] },
		DelaysReplacement: func(pod *corev1.Pod) bool { return c.eligibility.delaysReplacement(rs.ReplicaSet, pod) },
		NodeReady: func(name string) bool {
			node, ok := c.nodes.Get("", name)
			return ok && nodestate.Ready(node)
		},
		FailoverIn: func(pod *corev1.Pod) (time.Duration, bool) {
			node, ok := c.nodes.Get("", pod.Spec.NodeName)
			if !ok {
				return 0, false
			}
			wait, failed := c.failures.FailoverIn(node, now)
			return wait, failed && c.eligibility.allows(rs.ReplicaSet, pod)
		},
	}), nil
}

// restart returns Observed.Restart.
func (c *Controller[T]) restart(rs set[T], owned []*corev1.Pod) *Restart {
	if !slices.ContainsFunc(owned, replacement.Due) {
		return nil
	}
	d := c.eligibility.deploymentOf(rs.ReplicaSet)
	if d == nil {
		return nil
	}
	var sets []*appsv1.ReplicaSet
	for _, sibling := range c.sets.Of(d.UID) {
		sets = append(sets, c.of.set(sibling))
	}
	return restartOf(rs.ReplicaSet, d, sets, *c.restarts.Guards(d, owned))
}

// numbering returns Observed.Numbering.
func (c *Controller[T]) numbering(rs set[T], pendingCreates []*corev1.Pod) *Numbering {
	scheme := numbering.Of(rs, rs.Spec.Selector)
	if scheme == nil {
		return nil
	}
	n := &Numbering{Scheme: scheme}
	for _, pod := range pendingCreates {
		n.Pending = append(n.Pending, numbering.Number(pod))
	}
	d := c.eligibility.deploymentOf(rs.ReplicaSet)
	if d == nil {
		return n
	}
	n.Total = int(ptr.Deref(d.Spec.Replicas, 1))
	for _, sibling := range c.sets.Of(d.UID) {
		if sibling.GetUID() != rs.UID {
			n.Siblings = append(n.Siblings, Sibling{Set: c.of.set(sibling), Pods: c.pods.Of(sibling.GetUID())})
		}
	}
	return n
}

// act deletes and creates pods. On error, reason identifies the failed step.
func (c *Controller[T]) act(ctx context.Context, rs set[T], plan Plan) (reason string, err error) {
	if err := c.control.Delete(ctx, rs.object, plan.Delete); err != nil {
		return podcontrol.ReasonDeleteFailed, err
	}
	count := plan.Create + len(plan.Replace)
	if count == 0 {
		return "", nil
	}
	handOver := handOverFinished(rs.ReplicaSet, count)
	scheme := numbering.Of(rs, rs.Spec.Selector)
	return podcontrol.ReasonCreateFailed, c.control.Create(ctx, rs.object, count, func(i int) *corev1.Pod {
		pod := podcontrol.NewPod(rs, c.of.kind, &rs.Spec.Template)
		delete(pod.Annotations, failover.Annotation) // The template may be a copy of a replacement.
		if i >= plan.Create {
			metav1.SetMetaDataAnnotation(&pod.ObjectMeta, failover.Annotation, plan.Replace[i-plan.Create].Name)
		}
		if scheme != nil {
			scheme.Assign(pod, plan.NewNumbers[i])
		}
		handOver(i, pod)
		return pod
	})
}

// related counts the pods of all sets with the same owner, by node.
func (c *Controller[T]) related(rs set[T]) map[string]int {
	ref := metav1.GetControllerOfNoCopy(rs)
	if ref == nil {
		return Related(c.pods.Of(rs.UID))
	}
	var pods []*corev1.Pod
	for _, sibling := range c.sets.Of(ref.UID) {
		pods = append(pods, c.pods.Of(sibling.GetUID())...)
	}
	return Related(pods)
}
