package compose

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/compose/translate"
	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// Restart replaces the pods of the services, or of all if there are no names. With dependents, it includes the services
// whose depends_on entry for a restarted service has restart: true. A service that has finished runs again only if it is
// named, or enabled in the file, which may be nil.
func (c *Client) Restart(ctx context.Context, file *File, names []string, dependents bool) error {
	requested := names
	if len(names) == 0 && file != nil {
		requested = file.ServiceNames()
	}
	return c.watch(ctx, runningKinds, func(ctx context.Context, v *view) error {
		s := v.now()
		if _, err := c.named(s, names); err != nil {
			return err
		}
		units := c.deployed(s)
		if len(units) == 0 {
			return fmt.Errorf("project %s has no services in namespace %s: start them with `muster compose up`", c.Project, c.Namespace)
		}
		link(units)
		units = slices.DeleteFunc(units, func(u *unit) bool { return !u.restartsWith(names, dependents) })
		units = slices.DeleteFunc(units, func(u *unit) bool {
			isEnabled := file != nil && u.hasAny(file.ServiceNames())
			if u.hasAny(names) || isEnabled || !finished(s, u.workload) {
				return false
			}
			c.report(u.name(), "not restarted, because it has finished; name it to run it again")
			return true
		})
		if err := unchanged(c.checkHeld(ctx, s, units), checkTemporaryVolumes(s, units)); err != nil {
			return err
		}
		return c.start(ctx, v, units, started, func(ctx context.Context, u *unit) error {
			c.report(u.name(), "restarting")
			job, isJob := u.workload.(*batchv1.Job)
			if !isJob {
				rerun := finished(s, u.workload) || u.hasFinishedContainer(requested)
				return c.write(ctx, v, u, restartOp(u.workload, rerun))
			}
			if err := c.remove(ctx, v, u, nil); err != nil {
				return err
			}
			return c.write(ctx, v, u, sdk.CreateOp(copyForRerun(job), sdk.FieldManager(translate.Manager)))
		})
	})
}

// restartsWith reports whether a restart of the named services, or of all if there are no names, includes the unit.
func (u *unit) restartsWith(names []string, dependents bool) bool {
	if len(names) == 0 || u.hasAny(names) {
		return true
	}
	return dependents && slices.ContainsFunc(u.dependencies, func(n dependency) bool {
		return n.Restart && n.unit.restartsWith(names, dependents)
	})
}

// finished reports whether a workload has ended, and would not run again automatically. Pods complete before the controller
// records it.
func finished(s snapshot, w sdk.Object) bool {
	if _, isJob := w.(*batchv1.Job); isJob {
		return !slices.ContainsFunc(podsOf(s, w), podstate.Active)
	}
	pods := slices.DeleteFunc(podsOf(s, w), func(pod *corev1.Pod) bool { return !podstate.Replica(pod) })
	allCompleted := len(pods) > 0 && podstate.Count(pods, podstate.KeptCompleted) == len(pods)
	return completion.Finished(w, templateOf(w)) || allCompleted
}

// hasFinishedContainer reports whether one of the services has finished in a pod whose other services keep running.
func (u *unit) hasFinishedContainer(names []string) bool {
	for _, run := range completion.Of(u.workload).For(templateOf(u.workload)) {
		for _, s := range u.services {
			if slices.Contains(names, s.Name) && slices.Contains(run.Containers, s.Container) {
				return true
			}
		}
	}
	return false
}

// copyForRerun returns a copy of a Job without what the server has generated.
func copyForRerun(job *batchv1.Job) *batchv1.Job {
	next := &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:   job.Namespace,
			Name:        job.Name,
			Labels:      job.Labels,
			Annotations: job.Annotations,
		},
		Spec: *job.Spec.DeepCopy(),
	}
	next.Spec.Selector = nil
	maps.DeleteFunc(next.Spec.Template.Labels, func(name, _ string) bool { return strings.HasSuffix(name, "controller-uid") })
	return next
}
