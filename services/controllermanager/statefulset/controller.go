package statefulset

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

	"github.com/musterhq/muster/internal/model/rollout"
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

// The exponential backoff for replacing an ordinal's terminated pods. Kubernetes has none.
const (
	minBackoff = time.Second
	maxBackoff = time.Minute
)

// Controller applies the results of Decide.
type Controller struct {
	client   *sdk.Client
	events   podcontrol.Recorder
	sets     *informer.Informer[*appsv1.StatefulSet]
	claims   *informer.Informer[*corev1.PersistentVolumeClaim]
	pods     lookup.ByOwner[*corev1.Pod]
	history  *history.Manager
	control  *podcontrol.Control
	checks   setrollout.Manager
	restarts replacement.Reader
	// reconcileDone must be called after each reconcile; see lookup.OnDelete.
	reconcileDone func(*appsv1.StatefulSet)
	ended         *flowcontrol.Backoff
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	pods := lookup.Owners[*corev1.Pod](caches)
	c := &Controller{
		client: client, events: events,
		sets:     controller.Cache[*appsv1.StatefulSet](caches),
		claims:   controller.Cache[*corev1.PersistentVolumeClaim](caches),
		pods:     pods,
		history:  history.NewManager(client, caches),
		control:  podcontrol.New(client, pods, events),
		restarts: replacement.NewReader(caches),
		checks:   setrollout.NewManager(kind.Kind, client, caches, events),
		ended:    flowcontrol.NewBackOff(minBackoff, maxBackoff),
	}
	c.control.EventMessage = eventMessage
	c.reconcileDone = lookup.OnDelete(c.sets, c.control.Drop)
	return c
}

// WithMeasurer sets what evaluates the queries of checked rollouts.
func (c *Controller) WithMeasurer(measurer *verdict.Measurer) *Controller {
	c.checks.Measurer = measurer
	return c
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "statefulset" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*appsv1.StatefulSet]),
		controller.For(ownership.OwnersOf[*corev1.Pod](kind.GroupKind(), c.sets.List, selectorOf)),
		controller.For(ownership.OwnersOf[*appsv1.ControllerRevision](kind.GroupKind(), c.sets.List, selectorOf)),
		controller.For(c.ofClaim),
		controller.Reads[*corev1.PersistentVolume](),
		controller.Reads[*policyv1.PodDisruptionBudget](),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{"statefulsets/status", controller.Shared("controllerrevisions"), controller.Shared("pods"), controller.Shared("persistentvolumeclaims")}
}

func selectorOf(set *appsv1.StatefulSet) *metav1.LabelSelector { return set.Spec.Selector }

// ofClaim returns the sets whose volumeClaimTemplates match a PVC's name.
func (c *Controller) ofClaim(claim *corev1.PersistentVolumeClaim) []controller.Request {
	var out []controller.Request
	for _, set := range c.sets.List() {
		if set.Namespace == claim.Namespace && podOf(set, claim.Name) != "" {
			out = append(out, controller.Request{Namespace: set.Namespace, Name: set.Name})
		}
	}
	return out
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	set, ok := c.sets.Get(req.Namespace, req.Name)
	if !ok {
		return controller.Result{}, nil
	}
	ctx, release := batch.Admit(ctx, set.Size())
	defer release()
	defer c.reconcileDone(set)
	selector, err := metav1.LabelSelectorAsSelector(set.Spec.Selector)
	if err != nil {
		return controller.Result{}, fmt.Errorf("read selector of StatefulSet %s/%s: %w", set.Namespace, set.Name, err)
	}
	candidates := c.pods.Candidates(set)
	pods := membersOnly(set, ownership.Sort(set, selector, candidates))
	if set.DeletionTimestamp != nil {
		return c.count(ctx, set, pods.Owned)
	}
	past, err := history.Begin(ctx, c.history, set, historyOf(set), selector, pods, func(count *int32) *appsv1.StatefulSet {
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
	plan, err := c.plan(ctx, o, past)
	if err != nil {
		return controller.Result{}, err
	}
	acted := c.checks.Acted(ctx, set, past, o.Rollout, c.act(ctx, set, plan))
	acted = errors.Join(acted, c.prune(ctx, set, past, pods.Owned, plan.Status, o.Rollout))
	if err := c.report(ctx, set, plan.Status); err != nil {
		return controller.Result{}, errors.Join(acted, err)
	}
	return controller.Result{RequeueAfter: c.control.Next(set, plan.RequeueAfter)}, acted
}

// count only updates the status of a set that is being deleted. The garbage collector deletes its pods.
func (c *Controller) count(ctx context.Context, set *appsv1.StatefulSet, pods []*corev1.Pod) (controller.Result, error) {
	plan, err := Decide(Observed{Set: set, Pods: pods, Now: time.Now(),
		Current: Revision{Name: set.Status.CurrentRevision}, Update: Revision{Name: set.Status.UpdateRevision}})
	if err != nil {
		return controller.Result{}, err
	}
	return controller.Result{RequeueAfter: plan.RequeueAfter}, c.report(ctx, set, plan.Status)
}

// report stores the set's status where it changed.
func (c *Controller) report(ctx context.Context, set *appsv1.StatefulSet, status appsv1.StatefulSetStatus) error {
	if equality.Semantic.DeepEqual(status, set.Status) {
		return nil
	}
	next := set.DeepCopy()
	next.Status = status
	if _, err := sdk.UpdateStatus(ctx, c.client, next); err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	return nil
}

func historyOf(set *appsv1.StatefulSet) history.Set {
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
func (c *Controller) observe(ctx context.Context, set *appsv1.StatefulSet, candidates, owned []*corev1.Pod, past *history.Plan) (Observed, error) {
	now := time.Now()
	pods, err := c.control.Expected(ctx, set, candidates, owned, now)
	if err != nil {
		return Observed{}, err
	}
	update := Revision{Name: past.Current.Name, Template: &set.Spec.Template}
	current := update
	for _, r := range past.Old {
		if r.Name == set.Status.CurrentRevision {
			template, err := rollout.TemplateOf(r)
			if err != nil {
				return Observed{}, err
			}
			current = Revision{Name: r.Name, Template: template}
		}
	}
	o := Observed{
		Set: set, Pods: pods, Current: current, Update: update, Now: now,
		Claim: func(name string) *corev1.PersistentVolumeClaim {
			claim, _ := c.claims.Get(set.Namespace, name)
			return claim
		},
		Restart: c.restarts.Guards(set, pods),
		Wait: func(ordinal int) time.Duration {
			if key := backoffKey(set, ordinal); c.ended.IsInBackOffSinceUpdate(key, now) {
				return c.ended.Get(key)
			}
			return 0
		},
	}
	o.Rollout, err = c.checks.Begin(ctx, set, past, pods, now, func() setrollout.Census { return census(o) })
	return o, err
}

// prune deletes the oldest revisions that neither a pod nor the set uses.
func (c *Controller) prune(ctx context.Context, set *appsv1.StatefulSet, past *history.Plan, pods []*corev1.Pod, status appsv1.StatefulSetStatus, checked *setrollout.Rollout) error {
	live := map[string]bool{status.CurrentRevision: true}
	for _, pod := range pods {
		live[revisionOf(pod)] = true
	}
	var old []*appsv1.ControllerRevision
	for _, r := range past.Old {
		if !live[r.Name] && !checked.Keeps(r) {
			old = append(old, r)
		}
	}
	return c.history.Delete(ctx, history.Excess(old, int(ptr.Deref(set.Spec.RevisionHistoryLimit, 10)),
		func(*appsv1.ControllerRevision) bool { return false }))
}
