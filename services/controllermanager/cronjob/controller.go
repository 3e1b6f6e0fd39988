package cronjob

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/internal/process/retention"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
	"github.com/musterhq/muster/services/controllermanager/internal/podcontrol"
)

// Controller applies the results of Decide.
type Controller struct {
	client *sdk.Client
	events podcontrol.Recorder
	crons  *informer.Informer[*batchv1.CronJob]
	jobs   lookup.ByOwner[*batchv1.Job]
	states states
	clock  *retention.Clock
}

// New creates the controller. Call it before the caches run.
func New(client *sdk.Client, caches *controller.Caches, events podcontrol.Recorder) *Controller {
	c := &Controller{
		client: client, events: events, clock: retention.New(nil),
		crons:  controller.Cache[*batchv1.CronJob](caches),
		jobs:   lookup.Owners[*batchv1.Job](caches),
		states: states{crons: map[types.UID]*state{}},
	}
	c.crons.OnChange(c.states.onChange)
	return c
}

// Name implements controller.Controller.
func (c *Controller) Name() string { return "cronjob" }

// Inputs implements controller.Controller.
func (c *Controller) Inputs() []controller.Input {
	return []controller.Input{
		controller.For(controller.Self[*batchv1.CronJob]),
		controller.For(controller.ControlledBy[*batchv1.Job](kind.GroupKind())),
	}
}

// Outputs implements controller.Controller.
func (c *Controller) Outputs() []string {
	return []string{"cronjobs/status", controller.Shared("jobs")}
}

// Reconcile implements controller.Controller.
func (c *Controller) Reconcile(ctx context.Context, req controller.Request) (controller.Result, error) {
	cron, ok := c.crons.Get(req.Namespace, req.Name)
	if !ok {
		return controller.Result{}, nil
	}
	ctx, release := batch.Admit(ctx, cron.Size())
	defer release()
	jobs, err := c.jobsOf(ctx, cron)
	if err != nil {
		return controller.Result{}, err
	}
	plan := Decide(Observed{
		CronJob: cron, Jobs: jobs, Rescheduled: c.states.rescheduled(cron.UID), Now: time.Now(), ClockSettled: c.clock.Settled(),
	})
	c.recordEvents(cron, c.states.newNotes(cron.UID, plan.Notes))
	again := controller.Result{RequeueAfter: plan.RequeueAfter}
	if plan.Status != nil {
		// The watch event for this change triggers the next reconcile.
		if err := c.write(ctx, cron, *plan.Status); err != nil {
			return controller.Result{}, err
		}
		c.recordEvents(cron, plan.Changes)
		return again, nil
	}
	return again, errors.Join(c.remove(ctx, cron, plan.Delete), c.start(ctx, cron, plan.Start))
}

// jobsOf returns the Jobs that the CronJob controls. Active Jobs that are missing from the cache are read
// from the API server, since the cache may be stale.
func (c *Controller) jobsOf(ctx context.Context, cron *batchv1.CronJob) ([]*batchv1.Job, error) {
	jobs := c.jobs.Of(cron.UID)
	for _, ref := range cron.Status.Active {
		if slices.ContainsFunc(jobs, func(job *batchv1.Job) bool { return isOf(ref, job) }) {
			continue
		}
		job, err := sdk.Get[*batchv1.Job](ctx, c.client, cron.Namespace, ref.Name)
		switch {
		case err == nil && metav1.IsControlledBy(job, cron) && isOf(ref, job):
			jobs = append(jobs, job)
		case err != nil && !apierrors.IsNotFound(err):
			return nil, fmt.Errorf("get active Job %s of CronJob %s/%s: %w", ref.Name, cron.Namespace, cron.Name, err)
		}
	}
	return jobs, nil
}

func (c *Controller) recordEvents(cron *batchv1.CronJob, events []Event) {
	for _, e := range events {
		c.events.Event(cron, e.Type, e.Reason, "%v", e.Err())
	}
}

func withStatus(cron *batchv1.CronJob, status batchv1.CronJobStatus) *batchv1.CronJob {
	cron = cron.DeepCopy()
	cron.Status = status
	return cron
}

// write updates the status. A deleted CronJob is not an error.
func (c *Controller) write(ctx context.Context, cron *batchv1.CronJob, status batchv1.CronJobStatus) error {
	if _, err := sdk.UpdateStatus(ctx, c.client, withStatus(cron, status)); err != nil && !apierrors.IsNotFound(err) {
		return err
	}
	return nil
}

// remove deletes finished Jobs and, in the background, their pods.
func (c *Controller) remove(ctx context.Context, cron *batchv1.CronJob, jobs []*batchv1.Job) error {
	var failed []error
	for i, err := range batch.Each(ctx, c.client.TransactEach, jobs, func(i int) sdk.Operation { return deletion(jobs[i]) }) {
		switch {
		case err == nil:
			c.events.Event(cron, corev1.EventTypeNormal, podcontrol.ReasonDeleted, "Deleted job %v", jobs[i].Name)
		case !apierrors.IsNotFound(err) && !apierrors.IsConflict(err):
			c.events.Event(cron, corev1.EventTypeWarning, podcontrol.ReasonDeleteFailed, "Deleted job: %s", sdk.Reason(err))
			failed = append(failed, err)
		}
	}
	return errors.Join(failed...)
}

func deletion(job *batchv1.Job) sdk.Operation {
	return sdk.DeleteOp[*batchv1.Job](job.Namespace, job.Name, sdk.DeleteOptions{UID: job.UID, Propagation: metav1.DeletePropagationBackground})
}

// start creates a due Job and updates the status in one transaction. A concurrent update causes a conflict on
// the status, which aborts the transaction.
func (c *Controller) start(ctx context.Context, cron *batchv1.CronJob, start *Start) error {
	if start == nil {
		return nil
	}
	ops := []sdk.Operation{sdk.UpdateStatusOp(withStatus(cron, start.Status))}
	for _, job := range start.Replaces {
		ops = append(ops, deletion(job))
	}
	_, err := c.client.Transact(ctx, append(ops, sdk.CreateOp(start.Job))...)
	made := err == nil || errors.Is(err, sdk.ErrAnswerTooLarge)
	if apierrors.IsAlreadyExists(err) {
		err = c.recordExisting(ctx, cron, start, ops, err)
	}
	switch {
	case made:
		c.events.Event(cron, corev1.EventTypeNormal, podcontrol.ReasonCreated, "Created job %v", start.Job.Name)
	case err == nil || apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause):
		return nil
	case apierrors.IsConflict(err) || apierrors.IsNotFound(err):
		return err // The next reconcile sees the change.
	default:
		c.events.Event(cron, corev1.EventTypeWarning, podcontrol.ReasonCreateFailed, "Error creating job: %s", sdk.Reason(err))
		return err
	}
	for _, job := range start.Replaces {
		c.events.Event(cron, corev1.EventTypeNormal, podcontrol.ReasonDeleted, "Deleted job %v", job.Name)
	}
	c.recordEvents(cron, start.Events)
	return nil
}

// recordExisting handles a due Job that already exists, because a leader with a fast clock or Kubernetes
// created it, by recording it as scheduled. If the Job has another owner, the error is returned.
func (c *Controller) recordExisting(ctx context.Context, cron *batchv1.CronJob, start *Start, ops []sdk.Operation, exists error) error {
	job, err := sdk.Get[*batchv1.Job](ctx, c.client, start.Job.Namespace, start.Job.Name)
	if err != nil {
		return err
	}
	if !metav1.IsControlledBy(job, cron) {
		return exists
	}
	_, err = c.client.Transact(ctx, ops...)
	return err
}
