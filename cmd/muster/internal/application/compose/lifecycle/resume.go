package lifecycle

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// Resume starts a unit's services among names that are stopped, have exited or wait for a restart.
func (c *Controller) Resume(ctx context.Context, v *watched.View, u *unit.Unit, names []string) error {
	if err := c.keepHostnames(ctx, v, u, nil); err != nil {
		return err
	}
	observed := u.Workload
	if observed.GetDeletionTimestamp() != nil {
		return fmt.Errorf("%s is being deleted: run `muster compose up`", watched.KeyOf(observed))
	}
	c.WarnOfNeighbours(u, observed, names)
	r := stopped.Of(observed)
	if job, isJob := observed.(*batchv1.Job); isJob && unit.JobHasEnded(v.Now(), job) {
		return c.RerunJob(ctx, v, u, job)
	}
	if r != nil {
		u.StartedPods = true
		if err := c.Write(ctx, v, u, txn.PatchOp(observed, stopped.StartPatch(observed, r.Replicas))); err != nil {
			return err
		}
	}
	return c.RetryPods(ctx, v, u, observed, names)
}

// WarnOfNeighbours reports the stopped services that start only because their pod does.
func (c *Controller) WarnOfNeighbours(u *unit.Unit, live sdk.Object, names []string) {
	if !stopped.Is(live) {
		return
	}
	targets, others := u.Divide(names)
	for _, svc := range others {
		c.Report.Warnf("service %s starts too, because it shares the pod of %s", svc.Name, targets[0].Name)
	}
}

// RerunJob replaces a Job with a copy that lacks what the server and `stop` have added.
func (c *Controller) RerunJob(ctx context.Context, v *watched.View, u *unit.Unit, job *batchv1.Job) error {
	next := &batchv1.Job{
		Namespace:   job.Namespace,
		Name:        job.Name,
		Labels:      job.Labels,
		Annotations: maps.Clone(job.Annotations),
		Spec:        *job.Spec.DeepCopy(),
	}
	delete(next.Annotations, stopped.Key)
	next.Spec.Suspend = nil
	next.Spec.Selector = nil
	maps.DeleteFunc(next.Spec.Template.Labels, func(name, _ string) bool { return strings.HasSuffix(name, "controller-uid") })
	if err := c.Remove(ctx, v, u, c.Grace); err != nil {
		return err
	}
	u.StartedPods = true
	return c.Write(ctx, v, u, sdk.CreateOp(next, sdk.FieldManager(translate.Manager)))
}

// RetryPods runs the services among names again if they have exited, were rejected or wait in a backoff. Otherwise a
// command would report a failure whose cause the user has just removed. observed is the workload before the command's
// update, because a version that its controller has not seen has no current pods.
func (c *Controller) RetryPods(ctx context.Context, v *watched.View, u *unit.Unit, observed sdk.Object, names []string) error {
	now := v.Now()
	isJob := watched.KeyOf(u.Workload).Kind == "Job"
	targets, _ := u.Divide(names)
	inheritsExit := stopped.Is(observed) && u.HasFinishedContainer(names)
	if !isJob && (unit.Finished(now, u.Workload) || inheritsExit) {
		if err := c.CheckHeld(ctx, now, []*unit.Unit{u}); err != nil {
			return err
		}
		u.StartedPods = true
		return c.Write(ctx, v, u, txn.RestartOp(u.Workload, true))
	}
	r := workload.ProgressOf(now, observed)
	for _, pod := range slices.Concat(r.Current, r.Rejected) {
		inPlace, err := c.startInPlace(ctx, v, u, pod, targets)
		if err != nil {
			return err
		}
		if inPlace || isJob || !needsNewPod(pod, targets) {
			continue
		}
		if err := c.replacePod(ctx, v, u, pod); err != nil {
			return err
		}
	}
	return nil
}

// startInPlace starts the containers that have ended in a running pod, or that an interrupted command is stopping, and reports
// whether it did. It ends a backoff only in a shared pod, whose replacement would restart other services.
func (c *Controller) startInPlace(ctx context.Context, v *watched.View, u *unit.Unit, pod *corev1.Pod, targets []workload.Service) (bool, error) {
	idle := slices.DeleteFunc(slices.Clone(targets), func(svc workload.Service) bool {
		backsOff := len(u.Services) > 1 && podstate.BackingOff(workload.Status(pod, svc.Container))
		isStopping := dockercompat.Requests(pod.Annotations)[svc.Container].Action == dockercompat.Stop
		return !unit.HasEnded(pod, svc) && !backsOff && !isStopping
	})
	if len(idle) == 0 || !unit.Reachable(pod) {
		return false, nil
	}
	err := c.request(ctx, v, []*corev1.Pod{pod}, idle, dockercompat.Request{Action: dockercompat.Start})
	if apierrors.IsForbidden(err) {
		return false, nil
	}
	u.StartedPods = true
	return true, err
}

func needsNewPod(pod *corev1.Pod, targets []workload.Service) bool {
	return podstate.Terminal(pod) || slices.ContainsFunc(targets, func(svc workload.Service) bool {
		return workload.Failure(pod, svc.Container).Persistent()
	})
}

func (c *Controller) replacePod(ctx context.Context, v *watched.View, u *unit.Unit, pod *corev1.Pod) error {
	if err := c.CheckHeld(ctx, v.Now(), []*unit.Unit{u}); err != nil {
		return err
	}
	u.StartedPods = true
	err := sdk.Delete[*corev1.Pod](ctx, c.API, c.Namespace, pod.Name, sdk.DeleteOptions{})
	if txn.Ignore(err, apierrors.IsNotFound) != nil {
		return err
	}
	_, err = v.On(watched.KeyOf(pod)).Within(ctx, verdict.TransientTimeout, func(s watched.Snapshot) bool {
		return s.Get(watched.KeyOf(pod)) == nil || s.Get(watched.KeyOf(pod)).GetDeletionTimestamp() != nil
	})
	return err
}
