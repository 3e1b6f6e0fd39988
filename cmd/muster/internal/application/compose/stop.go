package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// Stop stops services, each after the services that depend on it. They keep their addresses and volumes.
func (c *Client) Stop(ctx context.Context, sel Selection) error {
	return c.watch(ctx, watched.RunningKinds, func(ctx context.Context, v *watched.View) error {
		c.warnOfSource(ctx)
		names, err := c.selected(v.Now(), sel)
		if err != nil {
			return err
		}
		return c.stopAll(ctx, v, names)
	})
}

func (c *Client) stopAll(ctx context.Context, v *watched.View, names []string) error {
	units := c.unitsOf(v.Now(), names)
	c.warnIfNone(units, "stop")
	if err := c.checkStoppable(ctx, v.Now(), units); err != nil {
		return err
	}
	return inReverseOrder(ctx, units, func(ctx context.Context, u *unit) error { return c.stopServices(ctx, v, u, names, c.Grace) })
}

func (c *Client) warnIfNone(units []*unit, verb string) {
	if len(units) == 0 {
		c.Report.Warnf("project %s has no services to %s in namespace %s", c.Project, verb, c.Namespace)
	}
}

// checkStoppable returns an error if data would end with the units' pods.
func (c *Client) checkStoppable(ctx context.Context, s watched.Snapshot, units []*unit) error {
	return unchanged(c.checkHeld(ctx, s, units), checkTemporaryVolumes(s, units), c.checkAgentsKeepVolumes(ctx, s, units))
}

// inReverseOrder calls do for each unit, after the calls for the units that depend on it.
func inReverseOrder(ctx context.Context, units []*unit, do func(context.Context, *unit) error) error {
	link(units)
	group, ctx := errgroup.WithContext(ctx)
	for _, u := range units {
		group.Go(func() error {
			for _, other := range units {
				if other == u || !other.reaches(u) {
					continue
				}
				if err := other.wait(ctx); err != nil {
					return err
				}
			}
			if err := do(ctx, u); err != nil {
				return fmt.Errorf("service %s: %w", u.name(), err)
			}
			close(u.done)
			return nil
		})
	}
	return group.Wait()
}

// stopServices stops a unit's services among names. The pods stay only if they run other services.
func (c *Client) stopServices(ctx context.Context, v *watched.View, u *unit, names []string, grace *int64) (err error) {
	pods := workload.Pods(v.Now(), u.workload)
	targets, others := u.divide(names)
	if succeeded(u.workload, pods) {
		c.reportAll(targets, "completed")
		return nil
	}
	inPlace := anyRuns(pods, others) && !stopped.Is(u.workload)
	if anyRuns(pods, targets) {
		if !inPlace || !u.keepsFiles() {
			c.noteLostFiles()
		}
		c.reportAll(targets, "stopping")
	}
	result := "stopped"
	if inPlace {
		result = "stopped, until you start it or the pod that it shares with " + others[0].Name + " is replaced"
		err = c.request(ctx, v, pods, targets, dockercompat.Request{Action: dockercompat.Stop, TimeoutSeconds: grace})
	} else {
		err = c.suspend(ctx, v, u, grace)
	}
	if err == nil {
		c.reportAll(targets, result)
	}
	return err
}

func (c *Client) noteLostFiles() {
	c.Report.Warn(report.Warning{Kind: report.UnlikeDocker, Message: "unlike in Docker, files outside volumes are not kept"})
}

// succeeded reports whether a workload has finished its work, so that there is nothing to stop.
func succeeded(w sdk.Object, pods []*corev1.Pod) bool {
	if job, isJob := w.(*batchv1.Job); isJob {
		successes := podstate.Count(pods, func(pod *corev1.Pod) bool { return pod.Status.Phase == corev1.PodSucceeded })
		return job.Status.CompletionTime != nil || successes >= int(stopped.Replicas(job))
	}
	replicas := podstate.Count(pods, podstate.Replica)
	return replicas > 0 && podstate.Count(pods, podstate.KeptCompleted) == replicas
}

// anyRuns reports whether a container of the services runs, or will start without a command.
func anyRuns(pods []*corev1.Pod, services []workload.Service) bool {
	return slices.ContainsFunc(pods, func(pod *corev1.Pod) bool {
		return podstate.Active(pod) && slices.ContainsFunc(services, func(svc workload.Service) bool { return !hasEnded(pod, svc) })
	})
}

func hasEnded(pod *corev1.Pod, svc workload.Service) bool {
	status := workload.Status(pod, svc.Container)
	return status.State.Terminated != nil || podstate.StoppedOnRequest(status)
}

// suspend stops a workload, waits for its pods, and records their exit codes. A repeated call completes an interrupted call.
func (c *Client) suspend(ctx context.Context, v *watched.View, u *unit, grace *int64) error {
	if err := c.stopInPlace(ctx, v, u, grace); err != nil {
		return err
	}
	lastStates := v.Track(workload.Replicas(v.Now(), u.workload))
	r := stopped.Of(u.workload)
	if r == nil {
		r = &stopped.Record{Replicas: stopped.Replicas(u.workload), Pods: stopped.Summarize(lastStates(), metav1.Now())}
		if err := c.write(ctx, v, u, patchOp(u.workload, stopped.StopPatch(u.workload, *r))); err != nil {
			return err
		}
	}
	if err := c.cancelRuns(ctx, v, u); err != nil {
		return err
	}
	isOver := func(pod *corev1.Pod) bool { return podstate.Terminal(pod) && !workload.Terminating(pod) }
	remaining := func(s watched.Snapshot) []*corev1.Pod { return slices.DeleteFunc(workload.Pods(s, u.workload), isOver) }
	if err := c.awaitPods(ctx, v, grace, remaining); err != nil {
		return err
	}
	for _, last := range stopped.Summarize(lastStates(), metav1.Now()) {
		if i := slices.IndexFunc(r.Pods, func(p stopped.Pod) bool { return p.UID == last.UID }); i >= 0 {
			r.Pods[i] = last
		}
	}
	return c.write(ctx, v, u, patchOp(u.workload, stopped.RecordPatch(*r)))
}

// cancelRuns removes the running Jobs of a CronJob.
func (c *Client) cancelRuns(ctx context.Context, v *watched.View, u *unit) error {
	s := v.Now()
	for _, job := range watched.All[*batchv1.Job](s) {
		if !metav1.IsControlledBy(job, u.workload) || finished(s, job) {
			continue
		}
		if err := c.remove(ctx, v, &unit{workload: job, services: u.services}, nil); err != nil {
			return err
		}
	}
	return nil
}

// awaitPods waits until no pods remain.
func (c *Client) awaitPods(ctx context.Context, v *watched.View, grace *int64, remaining func(watched.Snapshot) []*corev1.Pod) error {
	start := time.Now()
	return v.Until(ctx, func(s watched.Snapshot) (bool, error) {
		pods := remaining(s)
		for _, pod := range pods {
			if time.Since(start) > verdict.StopLimit(pod) {
				return false, errors.New(verdict.Stuck(pod))
			}
		}
		return len(pods) == 0, c.shorten(ctx, pods, grace)
	})
}
