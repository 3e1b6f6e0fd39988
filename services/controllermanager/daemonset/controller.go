package daemonset

import (
	"context"
	"errors"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/flowcontrol"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/nodefeatures"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/history"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/ownership"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
	"github.com/musterhq/muster/services/controllermanager/internal/replacement"
	"github.com/musterhq/muster/services/controllermanager/internal/setrollout"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

// The exponential backoff for pods that fail on one node, as in Kubernetes.
const (
	minBackoff = time.Second
	maxBackoff = 15 * time.Minute
)

// Controller applies the results of Decide.
type Controller struct {
	client   *sdk.Client
	events   podcontrol.Recorder
	sets     *informer.Informer[*appsv1.DaemonSet]
	nodes    *informer.Informer[*corev1.Node]
	pods     lookup.ByOwner[*corev1.Pod]
	byNode   lookup.ByNode
	history  *history.Manager
	control  *podcontrol.Control
	checks   setrollout.Manager
	restarts replacement.Reader
	// reconcileDone must be called after each reconcile; see lookup.OnDelete.
	reconcileDone func(*appsv1.DaemonSet)
	failed        *flowcontrol.Backoff
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	pods := lookup.Owners[*corev1.Pod](caches)
	c := &Controller{
		client: client, events: events,
		sets:     controller.Cache[*appsv1.DaemonSet](caches),
		nodes:    controller.Cache[*corev1.Node](caches),
		pods:     pods,
		byNode:   lookup.Nodes(caches),
		history:  history.NewManager(client, caches),
		control:  podcontrol.New(client, pods, events),
		restarts: replacement.NewReader(caches),
		checks:   setrollout.NewManager(kind.Kind, client, caches, events),
		failed:   flowcontrol.NewBackOff(minBackoff, maxBackoff),
	}
	c.reconcileDone = lookup.OnDelete(c.sets, c.control.Drop)
	return c
}

// WithMeasurer sets what evaluates the queries of checked rollouts.
func (c *Controller) WithMeasurer(measurer *verdict.Measurer) *Controller {
	c.checks.Measurer = measurer
	return c
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "daemonset" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*appsv1.DaemonSet]),
		controller.For(ownership.OwnersOf[*corev1.Pod](kind.GroupKind(), c.sets.List, selectorOf)),
		controller.For(ownership.OwnersOf[*appsv1.ControllerRevision](kind.GroupKind(), c.sets.List, selectorOf)),
		controller.For(c.ofNode),
		controller.Reads[*corev1.PersistentVolumeClaim](),
		controller.Reads[*corev1.PersistentVolume](),
		controller.Reads[*policyv1.PodDisruptionBudget](),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{"daemonsets/status", controller.Shared("controllerrevisions"), controller.Shared("pods")}
}

func selectorOf(set *appsv1.DaemonSet) *metav1.LabelSelector { return set.Spec.Selector }

// ofNode returns the DaemonSets that lack a pod on the node or have one too many. It is called with the node
// before and after each change. Most node changes affect no DaemonSet. A checked rollout also depends on the
// node's readiness and on the stable template, and any update waits for the upgrade of an outdated node.
func (c *Controller) ofNode(node *corev1.Node) []controller.Request {
	has := map[string]bool{}
	for _, pod := range c.byNode.On(node.Name) {
		if ref := metav1.GetControllerOfNoCopy(pod); ref != nil {
			has[string(ref.UID)] = true
		}
	}
	_, there := c.nodes.Get("", node.Name)
	var out []controller.Request
	for _, set := range c.sets.List() {
		placement := PlacementOf(set)
		run, _ := placement.On(node)
		if run != has[string(set.UID)] || !there || unsettled(set) || nodefeatures.Outdated(node) {
			out = append(out, controller.Request{Namespace: set.Namespace, Name: set.Name})
		}
	}
	return out
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	set, ok := c.sets.Get(req.Namespace, req.Name)
	if !ok || set.DeletionTimestamp != nil {
		// The garbage collector cleans up after a deleted DaemonSet.
		return controller.Result{}, nil
	}
	ctx, release := batch.Admit(ctx, set.Size())
	defer release()
	defer c.reconcileDone(set)
	selector, err := metav1.LabelSelectorAsSelector(set.Spec.Selector)
	if err != nil {
		return controller.Result{}, fmt.Errorf("read selector of DaemonSet %s/%s: %w", set.Namespace, set.Name, err)
	}
	candidates := c.pods.Candidates(set)
	pods := ownership.Sort(set, selector, candidates)
	past, err := history.Begin(ctx, c.history, set, historyOf(set), selector, pods, func(count *int32) *appsv1.DaemonSet {
		next := set.DeepCopy()
		next.Status.CollisionCount = count
		return next
	})
	if err != nil || past == nil {
		return controller.Result{}, err
	}
	o, err := c.observe(ctx, set, candidates, pods.Owned, past)
	if err != nil {
		return controller.Result{}, err
	}
	set, err = podcontrol.RecordCompletion(ctx, c.client, set, finishedWork(o, past.Old))
	if err != nil {
		return controller.Result{}, err
	}
	o.Set = set
	plan, err := c.plan(ctx, o, past)
	if err != nil {
		return controller.Result{}, err
	}
	acted := c.checks.Acted(ctx, set, past, o.Rollout, c.act(ctx, set, plan, past.Current.Labels[hashLabel], o.Rollout))
	acted = errors.Join(acted, c.prune(ctx, set, past, pods.Owned, o.Rollout))
	if !equality.Semantic.DeepEqual(plan.Status, set.Status) {
		next := set.DeepCopy()
		next.Status = plan.Status
		if _, err := sdk.UpdateStatus(ctx, c.client, next); err != nil && !apierrors.IsNotFound(err) {
			return controller.Result{}, errors.Join(acted, err)
		}
	}
	return controller.Result{RequeueAfter: c.control.Next(set, plan.RequeueAfter)}, acted
}

func historyOf(set *appsv1.DaemonSet) history.Set {
	return history.Set{Owner: set, Kind: kind, Template: &set.Spec.Template, HashLabel: hashLabel, Collisions: set.Status.CollisionCount}
}

// plan calls Decide, and stores the state of a checked rollout before any pod changes.
func (c *Controller) plan(ctx context.Context, o Observed, past *history.Plan) (Plan, error) {
	plan, err := Decide(o)
	if err != nil {
		return Plan{}, err
	}
	if o.Rollout != nil {
		touch(o, plan)
	}
	plan.Status.Conditions = conditions(o.Rollout, plan.Status.Conditions)
	plan.RequeueAfter = o.Rollout.Sooner(plan.RequeueAfter)
	return plan, c.checks.Store(ctx, o.Set, past, o.Rollout)
}

// observe returns the input of Decide, with the pending creations and deletions applied.
func (c *Controller) observe(ctx context.Context, set *appsv1.DaemonSet, candidates, owned []*corev1.Pod, past *history.Plan) (Observed, error) {
	now := time.Now()
	pods, err := c.control.Expected(ctx, set, candidates, owned, now)
	if err != nil {
		return Observed{}, err
	}
	o := Observed{
		Set: set, Nodes: c.nodes.List(), Pods: pods, Now: now,
		Hashes:  past.Hashes(hashLabel),
		Restart: c.restarts.Guards(set, pods),
		Wait: func(node string) time.Duration {
			if key := backoffKey(set, node); c.failed.IsInBackOffSinceUpdate(key, now) {
				return c.failed.Get(key)
			}
			return 0
		},
	}
	o.Rollout, err = c.checks.Begin(ctx, set, past, pods, now, func() setrollout.Census { return census(o, past) })
	return o, err
}

// backoffKey includes the generation, so that a spec change resets the backoff.
func backoffKey(set *appsv1.DaemonSet, node string) string {
	return fmt.Sprintf("%s/%d/%s", set.UID, set.Generation, node)
}

// act deletes and creates pods.
func (c *Controller) act(ctx context.Context, set *appsv1.DaemonSet, plan Plan, hash string, checked *setrollout.Rollout) error {
	for _, e := range plan.Events {
		c.events.Event(set, e.Type, e.Reason, "%s", e.Message)
	}
	now := time.Now()
	for _, node := range plan.Failed {
		c.failed.Next(backoffKey(set, node), now)
	}
	if len(plan.Failed) > 0 {
		c.failed.GC()
	}
	finished := completion.Of(set)
	build := func(i int) *corev1.Pod {
		node := plan.Create[i]
		source, revision := set, hash
		if checked.Reverts(slotOf(node)) {
			source, revision = stableSet(set, checked), checked.Stable.Labels[hashLabel]
		}
		pod := newPod(source, revision, node)
		handOverFinished(finished.For(&source.Spec.Template), pod)
		return pod
	}
	return errors.Join(c.control.Delete(ctx, set, plan.Delete), c.control.Create(ctx, set, len(plan.Create), build))
}

// prune deletes the oldest revisions that no pod uses.
func (c *Controller) prune(ctx context.Context, set *appsv1.DaemonSet, past *history.Plan, pods []*corev1.Pod, checked *setrollout.Rollout) error {
	live := map[string]bool{}
	for _, pod := range pods {
		live[pod.Labels[hashLabel]] = true
	}
	return c.history.Delete(ctx, history.Excess(past.Old, int(ptr.Deref(set.Spec.RevisionHistoryLimit, 10)),
		func(r *appsv1.ControllerRevision) bool { return live[r.Labels[hashLabel]] || checked.Keeps(r) }))
}
