package deployment

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/completion"
	model "github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/ownership"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
	"github.com/musterhq/muster/services/controllermanager/internal/volumes"
)

// Controller applies the plans of Decide, in one transaction per reconcile.
type Controller struct {
	client      *sdk.Client
	events      podcontrol.Recorder
	deployments *informer.Informer[*appsv1.Deployment]
	sets        lookup.ByOwner[*appsv1.ReplicaSet]
	pods        lookup.ByOwner[*corev1.Pod]
	budgets     lookup.ByNamespace[*policyv1.PodDisruptionBudget]
	measurer    *verdict.Measurer
	holds       volumes.Holds
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	return &Controller{
		client:      client,
		events:      events,
		deployments: controller.Cache[*appsv1.Deployment](caches),
		sets:        lookup.Owners[*appsv1.ReplicaSet](caches),
		pods:        lookup.Owners[*corev1.Pod](caches),
		budgets:     lookup.Namespaces[*policyv1.PodDisruptionBudget](caches),
		holds:       volumes.NewHolds(caches),
	}
}

// WithMeasurer sets the source of measurements. Without one, checked rollouts see no traffic.
func (c *Controller) WithMeasurer(m *verdict.Measurer) *Controller {
	c.measurer = m
	return c
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "deployment" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*appsv1.Deployment]),
		controller.For(ownership.OwnersOf[*appsv1.ReplicaSet](kind.GroupKind(), c.deployments.List, selectorOf)),
		controller.For(c.ofPod),
		controller.Reads[*corev1.PersistentVolumeClaim](),
		controller.Reads[*corev1.PersistentVolume](),
		controller.Reads[*policyv1.PodDisruptionBudget](),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{"deployments/status", controller.Shared("replicasets")}
}

func selectorOf(d *appsv1.Deployment) *metav1.LabelSelector { return d.Spec.Selector }

// ofPod only matters to checked rollouts, to finished work, and to the Recreate strategy, which waits for old pods to
// terminate.
func (c *Controller) ofPod(pod *corev1.Pod) []controller.Request {
	ref := metav1.GetControllerOfNoCopy(pod)
	if ref == nil || !controller.IsOfKind(ref, appsv1.SchemeGroupVersion.WithKind("ReplicaSet").GroupKind()) {
		return nil
	}
	rs, ok := c.sets.Get(pod.Namespace, ref.Name)
	if !ok || rs.UID != ref.UID {
		return nil
	}
	state := model.StateOf(rs)
	checking := state != nil && !state.Phase.Final()
	owners := controller.ControlledBy[*appsv1.ReplicaSet](kind.GroupKind())(rs)
	return slices.DeleteFunc(owners, func(req controller.Request) bool {
		d, ok := c.deployments.Get(req.Namespace, req.Name)
		if !ok {
			return true
		}
		return rolling(d) && !checking && !completion.Applies(&pod.ObjectMeta)
	})
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	d, ok := c.deployments.Get(req.Namespace, req.Name)
	if !ok {
		return controller.Result{}, nil
	}
	ctx, release := batch.Admit(ctx, d.Size())
	defer release()
	selector, err := metav1.LabelSelectorAsSelector(d.Spec.Selector)
	if err != nil {
		return controller.Result{}, fmt.Errorf("read selector of deployment %s/%s: %w", d.Namespace, d.Name, err)
	}
	sets := ownership.Sort(d, selector, c.sets.Candidates(d))
	if len(sets.Adopt)+len(sets.Release) > 0 {
		// The watch event for this change triggers the next reconcile.
		return controller.Result{}, ownership.Claim(ctx, c.client, d, kind, sets)
	}
	d, err = podcontrol.RecordCompletion(ctx, c.client, d, c.finishedWork(d, sets.Owned))
	if err != nil {
		return controller.Result{}, err
	}
	o := Observed{
		Deployment: d,
		Sets:       sets.Owned,
		Budgets:    c.budgets.In(d.Namespace),
		Now:        now(),
		Elected:    c.measurer.Began(),
		Hold:       c.holds.Reason,
		Measure: func(trial string, checks model.Checks) verdict.Measurement {
			return c.measurer.Measure(d.Namespace, trial, checks)
		},
	}
	for _, rs := range sets.Owned {
		o.Pods = append(o.Pods, c.pods.Of(rs.UID)...)
	}
	plan, err := Decide(o)
	if err != nil {
		return controller.Result{}, err
	}
	if err := c.apply(ctx, d, plan); err != nil {
		return controller.Result{}, err
	}
	return controller.Result{RequeueAfter: plan.RequeueAfter}, nil
}

// now truncates to seconds, like the timestamps in conditions.
func now() time.Time { return time.Now().Truncate(time.Second) }

func (c *Controller) apply(ctx context.Context, d *appsv1.Deployment, plan Plan) error {
	var ops []sdk.Operation
	if plan.Create != nil {
		ops = append(ops, sdk.CreateOp(plan.Create))
	}
	for _, rs := range slices.Concat(plan.Update, plan.Verify) {
		ops = append(ops, sdk.UpdateOp(rs))
	}
	// The watch events of these deletions trigger the reconcile that continues.
	for _, rs := range plan.Delete[:min(len(plan.Delete), batch.Fit(batch.Largest(plan.Delete)), sdk.MaxOperations/2)] {
		ops = append(ops, sdk.DeleteOp[*appsv1.ReplicaSet](rs.Namespace, rs.Name,
			sdk.DeleteOptions{UID: rs.UID, ResourceVersion: rs.ResourceVersion}))
	}
	if plan.Status != nil || plan.Revision != "" { // A status update writes both, and does not raise the generation.
		updated := d.DeepCopy()
		updated.Status = ptr.Deref(plan.Status, updated.Status)
		if plan.Revision != "" {
			metav1.SetMetaDataAnnotation(&updated.ObjectMeta, revisionAnnotation, plan.Revision)
		}
		ops = append(ops, sdk.UpdateStatusOp(updated))
	}
	if _, err := c.client.Transact(ctx, ops...); err != nil {
		return c.handleFailure(ctx, d, plan, err)
	}
	for _, e := range plan.Events {
		c.events.Event(d, e.Type, e.Reason, "%s", e.Message)
	}
	return nil
}

// handleFailure handles a rejected plan. A name collision increments collisionCount, a rejected ReplicaSet is
// reported in the status, and anything else is retried.
func (c *Controller) handleFailure(ctx context.Context, d *appsv1.Deployment, plan Plan, cause error) error {
	var status apierrors.APIStatus
	index, _ := sdk.RefusedOperation(cause)
	if plan.Create == nil || index != 0 || !errors.As(cause, &status) || apierrors.IsConflict(cause) {
		return cause
	}
	updated := d.DeepCopy()
	if apierrors.IsAlreadyExists(cause) {
		existing, err := sdk.Get[*appsv1.ReplicaSet](ctx, c.client, plan.Create.Namespace, plan.Create.Name)
		if err != nil {
			return cause
		}
		if !Collides(d, existing) {
			return nil // It was just created; the watch event triggers the next reconcile.
		}
		updated.Status.CollisionCount = new(ptr.Deref(d.Status.CollisionCount, 0) + 1)
	} else {
		if apierrors.IsServiceUnavailable(cause) || apierrors.IsServerTimeout(cause) || apierrors.IsTimeout(cause) {
			return cause
		}
		message := fmt.Sprintf("Failed to create new replica set %q: %s", plan.Create.Name, sdk.Reason(cause))
		c.events.Event(d, corev1.EventTypeWarning, reasonFailed, "%s", message)
		r := &rollout{now: now()}
		setCondition(&updated.Status, r.newCondition(appsv1.DeploymentProgressing, corev1.ConditionFalse, reasonFailed, message))
	}
	_, err := sdk.UpdateStatus(ctx, c.client, updated)
	return errors.Join(cause, err)
}
