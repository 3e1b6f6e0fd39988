package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/stopped"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk"
)

// startUnits starts the selected services, and returns the labels of those that it has brought up to date.
func (d *deployment) startUnits(ctx context.Context) (updated []string, err error) {
	err = d.startWithin(ctx, d.view, d.units, goalOf(d.Wait), d.WaitTimeout, d.launch)
	for _, u := range d.units {
		if u.launched() && !u.kept && verdict.Of(d.view.Now(), u.workload, u.services[0], verdict.Started).Done {
			updated = append(updated, workload.ServiceLabel(u.workload))
		}
	}
	if name := pullFailure(err); name != "" {
		err = errors.Join(err, d.adviseLocalImage(ctx, name))
	}
	return updated, err
}

// objectToReplace returns the existing object that must be deleted before a manifest can be applied, or nil.
func (d *deployment) objectToReplace(m manifest) sdk.Object {
	switch live := d.before[m.key()].(type) {
	case *corev1.Service:
		headless := func(s *corev1.Service) bool { return s.Spec.ClusterIP == corev1.ClusterIPNone }
		if d.owns(live) && headless(live) != headless(m.typed.(*corev1.Service)) {
			return live
		}
	case *batchv1.Job: // As in Docker, a service that has exited runs again.
		if d.owns(live) && (jobHasEnded(d.before, live) || jobChanged(live, m.typed)) {
			return live
		}
	}
	return nil
}

func jobChanged(live, planned sdk.Object) bool {
	return live.GetAnnotations()[translate.AnnotationHash] != planned.GetAnnotations()[translate.AnnotationHash]
}

// recreates reports whether a unit needs new pods even if its template is unchanged.
func (d *deployment) recreates(u *unit) bool {
	if workload.IsScheduled(u.workload) {
		return false
	}
	named := len(d.Services) == 0 || u.hasAny(d.Services)
	forced := d.AlwaysRecreateDeps
	if named {
		forced = d.ForceRecreate
	}
	return forced || slices.ContainsFunc(u.dependencies, func(n dependency) bool { return n.Restart && n.unit.replaced })
}

// changes reports whether `up` would replace the pods of a unit's existing workload.
func (d *deployment) changes(ctx context.Context, u *unit, live sdk.Object) (bool, error) {
	m := d.manifests[watched.KeyOf(live)]
	if d.recreates(u) {
		return true, nil
	}
	if m.key().Kind == "Job" {
		return jobChanged(live, m.typed), nil
	}
	done, err := new(sdk.Transaction).Add(m.apply()).DryRun(ctx, d.API)
	if err != nil {
		return false, errors.New(sdk.Reason(err))
	}
	fields, err := storedFields(done, 0)
	if err != nil {
		return false, err
	}
	next, err := newManifest(fields)
	return err == nil && templateChanged(live, next.typed), err
}

func templateChanged(before, after sdk.Object) bool {
	return !equality.Semantic.DeepEqual(stopped.Template(workload.Template(before)), stopped.Template(workload.Template(after)))
}

// launch creates or updates a unit's workload, and starts its services.
func (d *deployment) launch(ctx context.Context, u *unit) error {
	d.keepReplicas(u) // An autoscaler may have acted during the wait for the dependencies.
	m := d.manifests[watched.KeyOf(u.workload)]
	live := d.view.Now()[m.key()]
	recreate := d.recreates(u)
	u.followed = d.Attach != nil && u.hasAny(d.attached())
	if live != nil && live.GetDeletionTimestamp() == nil && d.NoRecreate {
		return d.launchKept(ctx, u, live)
	}
	d.warnOfNeighbours(u, live, d.targets)
	obsolete := u.predecessors
	replacesJob := m.key().Kind == "Job" && (recreate || d.objectToReplace(m) != nil)
	if live != nil && (live.GetDeletionTimestamp() != nil || replacesJob) {
		obsolete = append(obsolete, &unit{workload: live, services: u.services})
		job, isJob := live.(*batchv1.Job)
		onlyScaled := isJob && translate.OnlyScaled(job, m.typed.(*batchv1.Job))
		if onlyScaled && !recreate && !jobHasEnded(d.view.Now(), job) {
			d.Report.Warnf("all replicas of service %s are replaced, because a Job cannot be scaled", u.name())
		}
		u.replaced = recreate || (jobChanged(live, m.typed) && !onlyScaled)
		live = nil
	}
	if err := d.removeObsolete(ctx, obsolete); err != nil {
		return err
	}
	live, err := d.stopBeforeUpdate(ctx, u, live)
	if err != nil {
		return err
	}
	ops := []sdk.Operation{m.apply()}
	if live != nil && live.GetAnnotations()[stopped.Key] != "" {
		ops = append(ops, patchOp(live, stopped.StartPatch(live, stopped.Replicas(m.typed))))
	}
	if live != nil && recreate {
		ops = append(ops, restartOp(live, true))
	}
	if err := d.update(ctx, u, live, ops); err != nil {
		return err
	}
	u.replaced = u.replaced || len(u.predecessors) > 0 || (live != nil && templateChanged(live, u.workload))
	isNew := live == nil || u.replaced
	u.startedPods = isNew || stopped.Is(live)
	// An update can return to a template that has completed before.
	if isNew && !completion.Finished(u.workload, workload.Template(u.workload)) {
		return nil
	}
	return d.retryPods(ctx, d.view, u, cmp.Or(live, u.workload), d.targets)
}

// update commits the operations that apply a workload. A changed Deployment gets additional replicas only after its rollout,
// because its controller would first add pods of the old template.
func (d *deployment) update(ctx context.Context, u *unit, live sdk.Object, ops []sdk.Operation) error {
	m := d.manifests[watched.KeyOf(u.workload)]
	present := stopped.Replicas(live)
	if live == nil || m.key().Kind != "Deployment" || present == 0 || stopped.Replicas(m.typed) <= present {
		return d.write(ctx, d.view, u, ops...)
	}
	ops = append(ops, patchOp(live, stopped.StartPatch(live, present)))
	if err := d.write(ctx, d.view, u, ops...); err != nil {
		return err
	}
	if templateChanged(live, u.workload) {
		if err := d.awaitAll(ctx, d.view, u, verdict.Started, false); err != nil {
			return err
		}
	}
	return d.write(ctx, d.view, u, m.apply())
}

// launchKept scales and starts a workload that --no-recreate keeps.
func (d *deployment) launchKept(ctx context.Context, u *unit, live sdk.Object) error {
	wanted := stopped.Replicas(u.workload)
	present := stopped.Replicas(live)
	if r := stopped.Of(live); r != nil {
		present = r.Replicas
	}
	u.workload = live
	u.kept = true
	switch {
	case wanted == present:
	case watched.KeyOf(live).Kind != "Deployment" || len(u.predecessors) > 0:
		d.Report.Warnf("service %s is not scaled, because that would replace its pods: omit --no-recreate", u.name())
	default:
		u.startedPods = true
		if err := d.write(ctx, d.view, u, patchOp(live, stopped.StartPatch(live, wanted))); err != nil {
			return err
		}
		return d.retryPods(ctx, d.view, u, live, d.targets)
	}
	return d.resume(ctx, d.view, u, d.targets)
}

func (d *deployment) removeObsolete(ctx context.Context, obsolete []*unit) error {
	if err := d.checkHeld(ctx, d.view.Now(), obsolete); err != nil {
		return err
	}
	for _, old := range obsolete {
		if err := d.remove(ctx, d.view, old, d.Grace); err != nil {
			return err
		}
	}
	return nil
}

// stopBeforeUpdate stops a changed workload whose old pods need not serve until the new pods work: they have exited, or
// the command waits for the new pods to exit. It returns the stored workload, which is nil if live is.
func (d *deployment) stopBeforeUpdate(ctx context.Context, u *unit, live sdk.Object) (sdk.Object, error) {
	if live == nil || workload.IsScheduled(live) || len(u.predecessors) > 0 {
		return live, nil
	}
	old := &unit{workload: live, services: u.services}
	hasPods := slices.ContainsFunc(workload.Pods(d.view.Now(), live), podstate.Active)
	keepsServing := !old.isIdle(d.view.Now()) && d.Attach == nil
	if !hasPods || keepsServing {
		return live, nil
	}
	changed, err := d.changes(ctx, u, live)
	if err != nil || !changed {
		return live, err
	}
	err = d.suspend(ctx, d.view, old, d.Grace)
	return old.workload, err
}

// write commits operations on a unit's workload, and sets the workload once the view has the result.
func (c *Client) write(ctx context.Context, v *watched.View, u *unit, ops ...sdk.Operation) error {
	done, err := new(sdk.Transaction).Add(ops...).Commit(ctx, c.API)
	if err != nil {
		return errors.New(sdk.Reason(err))
	}
	written, err := done.Metadata(len(ops) - 1)
	if err != nil {
		return err
	}
	seen, err := v.Within(ctx, verdict.ProgressTimeout, func(s watched.Snapshot) bool {
		w := s[watched.KeyOf(u.workload)]
		if w == nil || w.GetUID() != written.UID || w.GetGeneration() < written.Generation {
			return false
		}
		u.workload = w
		return true
	})
	if err == nil && !seen {
		return fmt.Errorf("%s was deleted by another client", watched.KeyOf(u.workload))
	}
	return err
}

// restartOp replaces a workload's pods. Finished work ignores kubectl's annotation, and runs again only with rerun.
func restartOp(w sdk.Object, rerun bool) sdk.Operation {
	now := time.Now().UTC().Format(time.RFC3339Nano)
	annotations := fmt.Sprintf(`"kubectl.kubernetes.io/restartedAt":%q`, now)
	if rerun {
		annotations += fmt.Sprintf(`,"muster-compose/started-at":%q`, now)
	}
	patch := fmt.Appendf(nil, `{"spec":{"template":{"metadata":{"annotations":{%s}}}}}`, annotations)
	return patchOp(w, patch)
}

// patchOp has another field manager than `up`, which therefore keeps the change.
func patchOp(o sdk.Object, patch []byte) sdk.Operation {
	manager := sdk.FieldManager(translate.Manager + "-restart")
	return sdk.MetadataOf(nil, sdk.TypeName(o)).PatchOp(o.GetNamespace(), o.GetName(), types.MergePatchType, patch, manager)
}
