package job

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/ownership"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

// Controller applies the results of Decide.
type Controller struct {
	client  *sdk.Client
	events  podcontrol.Recorder
	jobs    *informer.Informer[*batchv1.Job]
	pods    lookup.ByOwner[*corev1.Pod]
	control *podcontrol.Control
	states  *states
	// reconcileDone must be called after each reconcile; see lookup.OnDelete.
	reconcileDone func(*batchv1.Job)
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	pods := lookup.Owners[*corev1.Pod](caches)
	pods.AddIndex(trackedIndex, trackedBy)
	c := &Controller{
		client: client, events: events,
		jobs: controller.Cache[*batchv1.Job](caches), pods: pods,
		control: podcontrol.New(client, pods, events), states: newStates(),
	}
	c.reconcileDone = lookup.OnDelete(c.jobs, c.forget)
	return c
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "job" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	concerned := ownership.OwnersOf[*corev1.Pod](kind.GroupKind(), c.jobs.List, selectorOf)
	return []controller.Input{
		controller.For(controller.Self[*batchv1.Job]),
		controller.For(func(pod *corev1.Pod) []controller.Request {
			requests := concerned(pod)
			if tracked(pod) && metav1.GetControllerOfNoCopy(pod) == nil {
				requests = append(requests, controller.Request{Namespace: pod.Namespace, Name: noOwner})
			}
			return requests
		}),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string { return []string{"jobs/status", controller.Shared("pods")} }

func selectorOf(job *batchv1.Job) *metav1.LabelSelector { return job.Spec.Selector }

func (c *Controller) forget(job types.UID) {
	c.control.Drop(job)
	c.states.drop(job)
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	if err := c.releaseOrphans(ctx, req); err != nil {
		return controller.Result{}, err
	}
	job, ok := c.jobs.Get(req.Namespace, req.Name)
	if !ok || ptr.Deref(job.Spec.ManagedBy, batchv1.JobControllerName) != batchv1.JobControllerName {
		return controller.Result{}, nil
	}
	if Finished(job) != nil {
		return c.release(ctx, job)
	}
	ctx, release := batch.Admit(ctx, job.Size())
	defer release()
	defer c.reconcileDone(job)
	selector, err := metav1.LabelSelectorAsSelector(job.Spec.Selector)
	if err != nil {
		return controller.Result{}, fmt.Errorf("read selector of job %s/%s: %w", job.Namespace, job.Name, err)
	}
	candidates := c.pods.Candidates(job)
	pods := ownership.Sort(job, selector, candidates)
	if len(pods.Adopt)+len(pods.Release) > 0 {
		// The watch event for this change triggers the next reconcile.
		return controller.Result{}, ownership.Claim(ctx, c.client, job, kind, pods, batchv1.JobTrackingFinalizer)
	}
	now := time.Now()
	if cachesStale, err := c.cachesStale(ctx, job, candidates, pods.Owned, now); err != nil || cachesStale {
		return controller.Result{RequeueAfter: cacheTimeout}, err
	}
	result, err := c.step(ctx, job, pods.Owned, now)
	return result, errors.Join(err, c.control.Label(ctx, pods.Owned, numbersOf(job, pods.Owned)))
}

// cachesStale reports whether the caches lag behind earlier writes for the Job. The watch events then trigger
// another reconcile.
func (c *Controller) cachesStale(ctx context.Context, job *batchv1.Job, candidates, owned []*corev1.Pod, now time.Time) (bool, error) {
	if c.states.of(job.UID).outdated(job, owned, now) {
		return true, nil
	}
	if coming, err := c.control.PendingCreates(ctx, job, candidates, now); err != nil || len(coming) > 0 {
		return true, err
	}
	// A previous leader may have created pods that are not in the cache yet.
	seen := standing(owned)
	if seen >= int(job.Status.Active) {
		return false, nil
	}
	selector := metav1.FormatLabelSelector(job.Spec.Selector)
	listed, err := lookup.ListPods(ctx, c.client, sdk.ListOptions{Namespace: job.Namespace, LabelSelector: selector}, candidates)
	if err != nil {
		return false, fmt.Errorf("list pods of job %s/%s: %w", job.Namespace, job.Name, err)
	}
	there := slices.DeleteFunc(listed, func(pod *corev1.Pod) bool { return !metav1.IsControlledBy(pod, job) })
	return standing(there) > seen, nil
}

// standing counts the pods that are active, or terminated but not counted yet.
func standing(pods []*corev1.Pod) int {
	return podstate.Count(pods, func(pod *corev1.Pod) bool { return tracked(pod) || podstate.Active(pod) })
}

// step decides and acts.
func (c *Controller) step(ctx context.Context, job *batchv1.Job, owned []*corev1.Pod, now time.Time) (controller.Result, error) {
	known := c.states.of(job.UID)
	observed := Observed{Job: job, Pods: owned, Failures: known.failures, BatchSize: burst, MaxCreate: known.maxCreate(len(owned)), Now: now}
	plan := Decide(observed)
	if wait := known.later(job, plan, now); wait > 0 {
		return controller.Result{RequeueAfter: wait}, nil
	}
	planned, size := max(len(plan.Create), len(plan.Release), len(plan.Delete)), largestPod(job, plan)
	fit, release := batch.Reserve(ctx, planned, func(int) int { return size })
	defer release()
	if fit < planned {
		observed.BatchSize = fit
		plan = Decide(observed)
	}
	err := c.act(ctx, job, plan)
	if refused, named := sdk.RefusedOperation(err); named && refused < len(plan.Create) {
		// A failed creation must not block the rest of the plan.
		known.shrink()
		observed.MaxCreate = 0
		plan = Decide(observed)
		return controller.Result{}, errors.Join(err, c.act(ctx, job, plan))
	}
	if err != nil {
		return controller.Result{}, err
	}
	known.grow(len(plan.Create))
	return controller.Result{RequeueAfter: plan.RequeueAfter}, nil
}

// act applies the plan in one transaction, which fails if the Job or its pods have changed.
func (c *Controller) act(ctx context.Context, job *batchv1.Job, plan Plan) error {
	known := c.states.of(job.UID)
	known.unready = time.Time{}
	same := equality.Semantic.DeepEqual(plan.Status, job.Status)
	if len(plan.Create)+len(plan.Release)+len(plan.Delete) == 0 && same {
		return nil
	}
	pods := make([]*corev1.Pod, 0, len(plan.Create))
	for _, want := range plan.Create {
		pods = append(pods, newPod(job, want))
	}
	others := make([]sdk.Operation, 0, len(plan.Release)+len(plan.Delete)+1)
	for _, pod := range plan.Release {
		others = append(others, releaseOp(pod))
	}
	for _, pod := range plan.Delete {
		others = append(others, sdk.DeleteOp[*corev1.Pod](pod.Namespace, pod.Name, sdk.DeleteOptions{UID: pod.UID}))
	}
	next := job.DeepCopy()
	next.Status = plan.Status
	others = append(others, sdk.UpdateStatusOp(next)) // even if unchanged, as a precondition

	known.writing(plan.Release, time.Now())
	if !same {
		known.wrote[job.UID] = job.ResourceVersion
	}
	if err := c.control.CreateWith(ctx, job, pods, others...); err != nil && !errors.Is(err, sdk.ErrAnswerTooLarge) {
		if !sdk.OutcomeUnknown(err) {
			known.wrote = nil
		}
		return fmt.Errorf("job %s/%s: %w", job.Namespace, job.Name, err)
	}
	known.failures = &plan.Failures
	for _, pod := range plan.Delete {
		c.events.Event(job, corev1.EventTypeNormal, podcontrol.ReasonDeleted, "Deleted pod: %s", pod.Name)
	}
	for _, e := range plan.Events {
		c.events.Event(job, e.Type, e.Reason, "%s", e.Message)
	}
	return nil
}
