package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/redeploy"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/application"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

// The steps of a revision are the apply of each wave, and the start and the success of each task.

func (w wave) step() string { return fmt.Sprintf("wave %d/%d", w.phase, w.number) }

func (cfg Config) taskStep(verb string, m manifest.Manifest) string {
	return fmt.Sprintf("%s %s/%s/%s", verb, cmp.Or(m.Namespace, cfg.Namespace), m.Kind, cmp.Or(m.Prefix, m.Name))
}

// isTask reports whether an object runs once.
func isTask(m manifest.Manifest) bool {
	_, isHook := hookOf(m)
	return m.GroupKind().String() == "Job.batch" || (isHook && m.GroupKind().String() == "Pod")
}

// remaining divides a wave into the manifests to apply, and the objects that an earlier attempt has applied, which are only
// observed. What a user has done to those objects since then stays.
func (cfg Config) remaining(ctx context.Context, p part, served []sdk.Kind) (todo []manifest.Manifest, observed []readiness.Object, err error) {
	claim := cfg.claim()
	var applied []manifest.Manifest
	for _, m := range p.manifests {
		_, isHook := hookOf(m)
		isDue := true
		switch {
		case isTask(m) && claim.IsDone(cfg.taskStep("finish", m)):
			continue
		case isTask(m) && claim.IsDone(cfg.taskStep("start", m)):
			isDue, err = cfg.repeatsTask(ctx, m)
		case !isTask(m) && !isHook: // A hook's deletion policy may have deleted what a task needs.
			isDue = !claim.IsDone(p.step()) || claim.Repair
		}
		switch {
		case err != nil:
			return nil, nil, err
		case isDue:
			todo = append(todo, m)
		default:
			applied = append(applied, m)
		}
	}
	for _, m := range cfg.plan(applied, served, nil).manifests {
		observed = append(observed, written(m, apiv1.Change_CHANGE_NONE))
	}
	return todo, observed, nil
}

// repeatsTask reports whether a task that was started, and is not known to have succeeded, runs again.
func (cfg Config) repeatsTask(ctx context.Context, m manifest.Manifest) (bool, error) {
	live, err := prune.Get(ctx, cfg.Client, m.GroupVersionKind, cmp.Or(m.Namespace, cfg.Namespace), m.Name)
	switch {
	case apierrors.IsNotFound(err) && !cfg.Request.RetryFailed:
		return false, fmt.Errorf("%s has not succeeded, and no longer exists: push a fix, or run it again with `muster git sync`", inNamespace(m))
	case apierrors.IsNotFound(err):
		return true, nil
	}
	return err == nil && cfg.Request.RetryFailed && redeploy.HasFailed(live), err
}

// noteApplied records the objects that a step has applied, and the tasks that it has started. step is "" if it has failed.
func (cfg Config) noteApplied(ctx context.Context, step string, manifests []manifest.Manifest, applied []readiness.Object) error {
	if cfg.claim() == nil {
		return nil
	}
	steps := cfg.taskSteps("start", manifests, applied)
	if step != "" {
		steps = append(steps, step)
	}
	var objects []application.Object
	for _, o := range applied {
		entry := application.Object{Group: o.Group, Kind: o.Kind, Namespace: o.Namespace, Name: o.Name}
		switch {
		case o.Ends || o.GroupKind().String() == "Job.batch": // A deleted hook or task is no drift.
			continue
		case prune.IsWorkload(o.GroupKind()):
			stored, err := prune.Get(ctx, cfg.Client, o.GroupVersionKind, o.Namespace, o.Name)
			if err == nil { // Otherwise only the workload's absence is drift.
				entry = revision.ObjectOf(stored)
			}
		}
		objects = append(objects, entry)
	}
	return cfg.claim().Done(ctx, steps, objects...)
}

// noteFinished records the tasks that have succeeded in a wait with the given result.
func (cfg Config) noteFinished(ctx context.Context, manifests []manifest.Manifest, awaited []readiness.Object, result error) error {
	var unready *readiness.UnreadyError
	if errors.As(result, &unready) {
		awaited = slices.DeleteFunc(slices.Clone(awaited), func(o readiness.Object) bool { return slices.Contains(unready.Objects, o) })
	}
	steps := cfg.taskSteps("finish", manifests, awaited)
	if len(steps) == 0 || (result != nil && unready == nil) {
		return nil
	}
	return cfg.claim().Done(ctx, steps)
}

// taskSteps returns a step for each task of the manifests that is among the objects.
func (cfg Config) taskSteps(verb string, manifests []manifest.Manifest, objects []readiness.Object) (steps []string) {
	for _, m := range manifests {
		isAmong := func(o readiness.Object) bool {
			return o.GroupKind() == m.GroupKind() && o.Name == m.Name && o.Namespace == cmp.Or(m.Namespace, cfg.Namespace)
		}
		if isTask(m) && slices.ContainsFunc(objects, isAmong) {
			steps = append(steps, cfg.taskStep(verb, m))
		}
	}
	return steps
}
