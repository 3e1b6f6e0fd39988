package compose

import (
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/txn"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/unit"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/replacement"
	"github.com/musterhq/muster/sdk"
)

// checkReplacements rejects an update that would stop a working pod whose replacement is known not to start. results are
// those of the dry run, which may have had other images.
func (d *deployment) checkReplacements(ctx context.Context, results []result) error {
	if d.DryRun { // The check creates pods.
		return nil
	}
	var plan replacement.Plan
	byKey := map[watched.Key]result{}
	for _, r := range results {
		byKey[r.Key()] = r
	}
	next := map[*unit.Unit]sdk.Object{}
	for _, u := range d.Units {
		w, err := d.preview(ctx, u, byKey)
		if err != nil {
			return fmt.Errorf("service %s: %w", u.Name(), err)
		}
		next[u] = w
	}
	orphans := slices.Clone(d.orphans)
	for _, u := range d.Units {
		update := d.updateOf(u, next[u])
		if d.NoStart || !d.getsNewPods(u, next) {
			update.StopsFirst = false
			plan.Updates = append(plan.Updates, update)
			continue
		}
		if live := d.Before.Get(watched.KeyOf(u.Workload)); live != nil {
			old := &unit.Unit{Workload: live, Services: u.Services}
			if err := d.control.CheckAgentsKeepVolumes(ctx, d.Before, []*unit.Unit{old}); err != nil {
				return err
			}
		}
		orphans = slices.DeleteFunc(orphans, func(old *unit.Unit) bool {
			yields := d.takesOver(u, old)
			if yields {
				update.Old = append(update.Old, workload.Pods(d.View.Now(), old.Workload)...)
				update.StopsFirst = true
				update.Override = stopAdvice(old)
			}
			return yields
		})
		plan.Updates = append(plan.Updates, update)
	}
	for _, old := range orphans {
		plan.Updates = append(plan.Updates, replacement.Update{Old: workload.Pods(d.View.Now(), old.Workload)})
	}
	return plan.Check(ctx, d.API)
}

func (d *deployment) updateOf(u *unit.Unit, next sdk.Object) replacement.Update {
	return replacement.Update{
		Subject:    "service " + u.Name(),
		Next:       prune.Of(next),
		Old:        slices.DeleteFunc(d.LivePods(u), func(pod *corev1.Pod) bool { return pod.Spec.NodeName == "" }),
		StopsFirst: replacement.StopsFirst(next) || len(u.Predecessors) > 0 || d.Attach != nil,
		Override:   stopAdvice(u),
	}
}

func stopAdvice(u *unit.Unit) string { return "stop service " + u.Name() + " first" }

// takesOver reports whether a unit replaces an orphan that is removed before it starts. A new service may be the orphan
// under another name.
func (d *deployment) takesOver(u, orphan *unit.Unit) bool {
	live := d.Before.Get(watched.KeyOf(u.Workload))
	if live == nil && len(u.Predecessors) == 0 {
		return true
	}
	return prune.Conflicts{}.Needs(prune.Of(orphan.Workload), prune.Of(live), prune.Of(u.Workload)) != ""
}

// getsNewPods reports whether `up` creates pods for a unit. next has the workloads as the server would store them.
func (d *deployment) getsNewPods(u *unit.Unit, next map[*unit.Unit]sdk.Object) bool {
	live := d.Before.Get(watched.KeyOf(u.Workload))
	switch {
	case next[u] == nil, workload.IsScheduled(u.Workload), live != nil && d.NoRecreate:
		return false
	case live == nil, len(u.Predecessors) > 0, d.recreates(u):
		return true
	}
	restartsAfter := func(n unit.Dependency) bool {
		return n.Restart && d.Before.Get(watched.KeyOf(n.Unit.Workload)) != nil && d.getsNewPods(n.Unit, next)
	}
	if slices.ContainsFunc(u.Dependencies, restartsAfter) {
		return true
	}
	if watched.KeyOf(live).Kind == "Job" {
		return jobChanged(live, next[u])
	}
	return templateChanged(live, next[u])
}

// preview returns a unit's workload with the fields that other clients have added, such as tolerations. It repeats the
// dry run only if the template has changed since.
func (d *deployment) preview(ctx context.Context, u *unit.Unit, results map[watched.Key]result) (sdk.Object, error) {
	m := d.Manifests[watched.KeyOf(u.Workload)]
	live := d.Before.Get(m.Key())
	if live == nil || m.Key().Kind == "Job" {
		return m.Typed, nil
	}
	if d.noOps.has(m, live) {
		return live, nil
	}
	if r, found := results[m.Key()]; found && equality.Semantic.DeepEqual(r.Typed, m.Typed) {
		return r.stored()
	}
	return d.dryRunWorkload(ctx, m, live)
}

// dryRunWorkload returns an existing workload as the server would store it after `up`.
func (d *deployment) dryRunWorkload(ctx context.Context, m txn.Manifest, live sdk.Object) (sdk.Object, error) {
	ops := d.applyOps(m, live)
	done, err := new(sdk.Transaction).Add(ops...).DryRun(ctx, d.API)
	if err != nil {
		return nil, errors.New(sdk.Reason(err))
	}
	return result{Manifest: m, done: done, index: len(ops) - 1}.stored()
}
