package compose

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	batchv1 "k8s.io/api/batch/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/compose/translate"
	"github.com/musterhq/muster/sdk"
)

// Restart replaces the pods of the services, or of all if there are no names. With dependents, it includes the services
// whose depends_on entry for a restarted service has restart: true.
func (c *Client) Restart(ctx context.Context, names []string, dependents bool) error {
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
		var selected func(*unit) bool
		selected = func(u *unit) bool {
			return len(names) == 0 || u.hasAny(names) ||
				dependents && slices.ContainsFunc(u.needs, func(n need) bool { return n.Restart && selected(n.unit) })
		}
		units = slices.DeleteFunc(units, func(u *unit) bool { return !selected(u) })
		if err := unchanged(c.checkHeld(ctx, s, units)); err != nil {
			return err
		}
		return c.start(ctx, v, units, started, func(ctx context.Context, u *unit) error {
			c.report(u.name(), "restarting")
			job, isJob := u.workload.(*batchv1.Job)
			if !isJob {
				return c.write(ctx, v, u, restartOp(u.workload))
			}
			if err := c.remove(ctx, v, u, nil); err != nil {
				return err
			}
			return c.write(ctx, v, u, sdk.CreateOp(again(job), sdk.FieldManager(translate.Manager)))
		})
	})
}

// again returns a copy of a Job without what the server has generated.
func again(job *batchv1.Job) *batchv1.Job {
	next := &batchv1.Job{
		ObjectMeta: metav1.ObjectMeta{Namespace: job.Namespace, Name: job.Name, Labels: job.Labels, Annotations: job.Annotations},
		Spec:       *job.Spec.DeepCopy(),
	}
	next.Spec.Selector = nil
	maps.DeleteFunc(next.Spec.Template.Labels, func(name, _ string) bool { return strings.HasSuffix(name, "controller-uid") })
	return next
}
