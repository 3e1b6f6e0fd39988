package compose

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// StartOptions are the arguments and flags of `muster compose start`. The fields are as in UpOptions.
type StartOptions struct {
	Services    []string
	Wait        bool
	WaitTimeout time.Duration
}

// Start starts the deployed services that do not run, after their dependencies. The file may be nil.
func (c *Client) Start(ctx context.Context, file *File, o StartOptions) error {
	return c.watch(ctx, watched.RunningKinds, func(ctx context.Context, v *watched.View) error {
		names, err := c.selected(v.Now(), Selection{File: file, Services: o.Services, With: Dependencies})
		if err != nil {
			return err
		}
		if err := c.checkDeployed(v.Now(), names); err != nil {
			return err
		}
		launch := func(ctx context.Context, u *unit) error { return c.resume(ctx, v, u, names) }
		return c.startWithin(ctx, v, c.unitsOf(v.Now(), names), goalOf(o.Wait), o.WaitTimeout, launch)
	})
}

// checkDeployed reports the services that `start` cannot start. As in Docker, that is an error only if the project has no
// services, or if a service would wait for a missing service.
func (c *Client) checkDeployed(s watched.Snapshot, names []string) error {
	deployed := graphOf(c.deployed(s))
	if len(deployed) == 0 {
		return fmt.Errorf("project %s has no services in namespace %s: create them with `muster compose up`", c.Project, c.Namespace)
	}
	missing := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return deployed[name] != nil })
	for _, u := range c.unitsOf(s, names) {
		for _, d := range u.services[0].DependsOn {
			if d.Required && verdict.Goal(d.Condition) != verdict.Started && slices.Contains(missing, d.Service) {
				return fmt.Errorf("service %s depends on %s, which is not deployed: run `muster compose up %[1]s`", u.name(), d.Service)
			}
		}
	}
	for _, name := range missing {
		c.Report.Warnf("service %s is not deployed: create it with `muster compose up %[1]s`", name)
	}
	return nil
}

// resume starts a unit's services among names that are stopped, have exited or wait for a restart.
func (c *Client) resume(ctx context.Context, v *watched.View, u *unit, names []string) error {
	observed := u.workload
	if observed.GetDeletionTimestamp() != nil {
		return fmt.Errorf("%s is being deleted: run `muster compose up`", watched.KeyOf(observed))
	}
	c.warnOfNeighbours(u, observed, names)
	r := stopped.Of(observed)
	if job, isJob := observed.(*batchv1.Job); isJob && jobHasEnded(v.Now(), job) {
		return c.rerunJob(ctx, v, u, job)
	}
	if r != nil {
		u.startedPods = true
		if err := c.write(ctx, v, u, patchOp(observed, stopped.StartPatch(observed, r.Replicas))); err != nil {
			return err
		}
	}
	return c.retryPods(ctx, v, u, observed, names)
}

// warnOfNeighbours reports the stopped services that start only because their pod does.
func (c *Client) warnOfNeighbours(u *unit, live sdk.Object, names []string) {
	if !stopped.Is(live) {
		return
	}
	targets, others := u.divide(names)
	for _, svc := range others {
		c.Report.Warnf("service %s starts too, because it shares the pod of %s", svc.Name, targets[0].Name)
	}
}

// jobHasEnded reports whether only a new Job would run the service again.
func jobHasEnded(s watched.Snapshot, job *batchv1.Job) bool {
	return stopped.Is(job) || finished(s, job)
}

// rerunJob replaces a Job with a copy that lacks what the server and `stop` have added.
func (c *Client) rerunJob(ctx context.Context, v *watched.View, u *unit, job *batchv1.Job) error {
	next := &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:   job.Namespace,
			Name:        job.Name,
			Labels:      job.Labels,
			Annotations: maps.Clone(job.Annotations),
		},
		Spec: *job.Spec.DeepCopy(),
	}
	delete(next.Annotations, stopped.Key)
	next.Spec.Suspend = nil
	next.Spec.Selector = nil
	maps.DeleteFunc(next.Spec.Template.Labels, func(name, _ string) bool { return strings.HasSuffix(name, "controller-uid") })
	if err := c.remove(ctx, v, u, c.Grace); err != nil {
		return err
	}
	u.startedPods = true
	return c.write(ctx, v, u, sdk.CreateOp(next, sdk.FieldManager(translate.Manager)))
}

// retryPods runs the services among names again if they have exited, were rejected or wait in a backoff. Otherwise a
// command would report a failure whose cause the user has just removed. observed is the workload before the command's
// update, because a version that its controller has not seen has no current pods.
func (c *Client) retryPods(ctx context.Context, v *watched.View, u *unit, observed sdk.Object, names []string) error {
	now := v.Now()
	isJob := watched.KeyOf(u.workload).Kind == "Job"
	targets, _ := u.divide(names)
	inheritsExit := stopped.Is(observed) && u.hasFinishedContainer(names)
	if !isJob && (finished(now, u.workload) || inheritsExit) {
		if err := c.checkHeld(ctx, now, []*unit{u}); err != nil {
			return err
		}
		u.startedPods = true
		return c.write(ctx, v, u, restartOp(u.workload, true))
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

// startInPlace starts the containers that have ended in a running pod, and reports whether it did. It ends a backoff
// only in a shared pod, whose replacement would restart other services.
func (c *Client) startInPlace(ctx context.Context, v *watched.View, u *unit, pod *corev1.Pod, targets []workload.Service) (bool, error) {
	idle := slices.DeleteFunc(slices.Clone(targets), func(svc workload.Service) bool {
		backsOff := len(u.services) > 1 && podstate.BackingOff(workload.Status(pod, svc.Container))
		return !hasEnded(pod, svc) && !backsOff
	})
	if len(idle) == 0 || !reachable(pod) {
		return false, nil
	}
	err := c.request(ctx, v, []*corev1.Pod{pod}, idle, dockercompat.Request{Action: dockercompat.Start})
	if isUnavailable(err) {
		return false, nil
	}
	u.startedPods = true
	return true, err
}

func needsNewPod(pod *corev1.Pod, targets []workload.Service) bool {
	return podstate.Terminal(pod) || slices.ContainsFunc(targets, func(svc workload.Service) bool {
		return workload.Failure(pod, svc.Container).Persistent()
	})
}

func (c *Client) replacePod(ctx context.Context, v *watched.View, u *unit, pod *corev1.Pod) error {
	if err := c.checkHeld(ctx, v.Now(), []*unit{u}); err != nil {
		return err
	}
	u.startedPods = true
	err := sdk.Delete[*corev1.Pod](ctx, c.API, c.Namespace, pod.Name, sdk.DeleteOptions{})
	if ignore(err, apierrors.IsNotFound) != nil {
		return err
	}
	_, err = v.Within(ctx, verdict.TransientTimeout, func(s watched.Snapshot) bool {
		return s[watched.KeyOf(pod)] == nil || s[watched.KeyOf(pod)].GetDeletionTimestamp() != nil
	})
	return err
}
