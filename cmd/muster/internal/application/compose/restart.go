package compose

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// Restart restarts services, and starts those that are stopped. With dependents, it includes the services whose depends_on
// entry for a restarted service has restart: true. A service that has finished runs again only if it is named, or
// enabled in the file, which may be nil.
func (c *Client) Restart(ctx context.Context, file *File, named []string, dependents bool) error {
	sel := Selection{File: file, Services: named}
	if dependents {
		sel.With = RestartingDependents
	}
	return c.watch(ctx, watched.RunningKinds, func(ctx context.Context, v *watched.View) error {
		s := v.Now()
		names, err := c.selected(s, sel)
		if err != nil {
			return err
		}
		reruns := named
		if file != nil {
			reruns = names
		}
		units := c.unitsOf(s, names)
		c.warnIfNone(units, "restart")
		units = slices.DeleteFunc(units, func(u *unit) bool {
			if u.hasAny(reruns) || !finished(s, u.workload) {
				return false
			}
			c.Report.Progress(u.name(), "not restarted, because it has finished; name it to run it again")
			return true
		})
		if err := unchanged(c.checkHeld(ctx, s, units), checkTemporaryVolumes(s, units)); err != nil {
			return err
		}
		return c.start(ctx, v, units, verdict.Started, func(ctx context.Context, u *unit) error {
			return c.restart(ctx, v, u, names, reruns)
		})
	})
}

// restart restarts a unit's services among names. The services in reruns may repeat finished work.
func (c *Client) restart(ctx context.Context, v *watched.View, u *unit, names, reruns []string) error {
	s := v.Now()
	if workload.IsScheduled(u.workload) || u.isIdle(s) {
		return c.resume(ctx, v, u, names)
	}
	targets, others := u.divide(slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		return !slices.Contains(reruns, name) && u.hasFinishedContainer([]string{name})
	}))
	c.reportAll(targets, "restarting")
	// New pods would restart the other services, ignore the timeout, and lack the containers' files.
	inPlace := len(others) > 0 || c.Grace != nil || u.gainsNothingFromNewPods(s)
	if !inPlace || !u.keepsFiles() {
		c.noteLostFiles()
	}
	if inPlace {
		err := c.request(ctx, v, workload.Pods(s, u.workload), targets, dockercompat.Request{Action: dockercompat.Restart, TimeoutSeconds: c.Grace})
		if !isUnavailable(err) {
			return err
		}
		c.noteLostFiles()
	}
	if job, isJob := u.workload.(*batchv1.Job); isJob {
		return c.rerunJob(ctx, v, u, job)
	}
	rerun := finished(s, u.workload) || u.hasFinishedContainer(reruns)
	return c.write(ctx, v, u, restartOp(u.workload, rerun))
}

// keepsFiles reports whether the unit's containers keep their own files when they restart within their pods.
func (u *unit) keepsFiles() bool {
	return dockercompat.OptionsOf(workload.Template(u.workload).Annotations, u.services[0].Container).Restart != nil
}

// gainsNothingFromNewPods reports whether a unit has one running pod, whose replacement would cause downtime too.
func (u *unit) gainsNothingFromNewPods(s watched.Snapshot) bool {
	pods := workload.Replicas(s, u.workload)
	if !u.keepsFiles() || len(pods) != 1 || !reachable(pods[0]) || pods[0].Status.Phase != corev1.PodRunning {
		return false
	}
	if d, isDeployment := u.workload.(*appsv1.Deployment); isDeployment {
		return d.Spec.Strategy.Type == appsv1.RecreateDeploymentStrategyType
	}
	return watched.KeyOf(u.workload).Kind == "Job"
}

// finished reports whether a workload has ended without being stopped, and would not run again automatically. Pods complete
// before the controller records it.
func finished(s watched.Snapshot, w sdk.Object) bool {
	pods := workload.Pods(s, w)
	if _, isJob := w.(*batchv1.Job); isJob && !stopped.Is(w) {
		return !slices.ContainsFunc(pods, podstate.Active)
	}
	return completion.Finished(w, stopped.Template(workload.Template(w))) || succeeded(w, pods)
}

// hasFinishedContainer reports whether one of the services has finished in a pod whose other services keep running.
func (u *unit) hasFinishedContainer(names []string) bool {
	for _, run := range completion.Of(u.workload).For(workload.Template(u.workload)) {
		for _, s := range u.services {
			if slices.Contains(names, s.Name) && slices.Contains(run.Containers, s.Container) {
				return true
			}
		}
	}
	return false
}
