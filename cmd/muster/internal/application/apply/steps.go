package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/redeploy"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/application"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

// The steps of a revision are the apply of each wave, the generated name of a hook, the start of each task, and the success
// of each task and hook.

func (w wave) step() string { return fmt.Sprintf("wave %d/%d", w.phase, w.number) }

func (cfg Config) stepOf(verb string, m manifest.Manifest) string {
	return fmt.Sprintf("%s %s/%s/%s", verb, cmp.Or(m.Namespace, cfg.Namespace), m.Kind, m.Name)
}

// isTask reports whether an object runs once.
func isTask(m manifest.Manifest) bool {
	if m.GroupKind().String() != "Pod" {
		return m.GroupKind().String() == "Job.batch"
	}
	o, _ := prune.Decode(m.JSON) // The server reports an invalid manifest.
	pod, isPod := o.Object.(*corev1.Pod)
	return isHook(m) || (isPod && cmp.Or(pod.Spec.RestartPolicy, corev1.RestartPolicyAlways) != corev1.RestartPolicyAlways)
}

// keepHookNames gives the hooks with generateName the names of the revision's first attempt, so that a retry finds them.
func (cfg Config) keepHookNames(ctx context.Context, manifests []manifest.Manifest) error {
	var steps []string
	for i := range manifests {
		m := &manifests[i]
		if m.Prefix == "" {
			continue
		}
		prefix := fmt.Sprintf("name %d ", len(steps))
		m.Name = cmp.Or(cfg.claim().Value(prefix), m.Name)
		if err := m.Set(m.Name, "metadata", "name"); err != nil {
			return err
		}
		steps = append(steps, prefix+m.Name)
	}
	if len(steps) == 0 {
		return nil
	}
	return cfg.claim().Done(ctx, steps)
}

// remaining divides a wave into the manifests to apply, and the objects that an earlier attempt has applied, which are only
// observed. What a user has done to those objects since then stays.
func (cfg Config) remaining(ctx context.Context, p part, all []manifest.Manifest, served []sdk.Kind) (todo []manifest.Manifest, observed []readiness.Object, err error) {
	claim := cfg.claim()
	var applied []manifest.Manifest
	for _, m := range p.manifests {
		isFinished := claim.IsDone(cfg.stepOf("finish", m))
		isDue := true
		switch {
		case isFinished:
			isDue, err = cfg.repeatsHook(ctx, m, all, served)
		case isTask(m) && claim.IsDone(cfg.stepOf("start", m)):
			isDue, err = cfg.repeatsTask(ctx, m)
		case !isTask(m) && !isHook(m):
			isDue = !claim.IsDone(p.step()) || claim.Repair
		}
		switch {
		case err != nil:
			return nil, nil, err
		case isDue:
			todo = append(todo, m)
		case !isFinished:
			applied = append(applied, m)
		}
	}
	for _, m := range cfg.plan(applied, served, nil).manifests {
		observed = append(observed, written(m, apiv1.Change_CHANGE_NONE))
	}
	return todo, observed, nil
}

// repeatsHook reports whether a hook that has succeeded is created again. An unfinished task of the same phase may need a
// hook such as a ServiceAccount, which its deletion policy has deleted.
func (cfg Config) repeatsHook(ctx context.Context, m manifest.Manifest, all []manifest.Manifest, served []sdk.Kind) (bool, error) {
	h, _ := hookOf(m)
	mayNeedIt := func(task manifest.Manifest) bool {
		other, _ := hookOf(task)
		return other.phase == h.phase && isTask(task) && !cfg.claim().IsDone(cfg.stepOf("finish", task))
	}
	if isTask(m) || !slices.ContainsFunc(all, mayNeedIt) {
		return false, nil
	}
	for _, r := range cfg.hookRuns(cfg.plan([]manifest.Manifest{m}, served, nil)) {
		_, err := r.objects.Get(ctx, r.Namespace, r.Name)
		if !apierrors.IsNotFound(err) {
			return false, err
		}
	}
	return true, nil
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
	var steps []string
	if step != "" {
		steps = append(steps, step)
	}
	var objects []application.Object
	tasks := cfg.stepsOf("start", manifests, isTask)
	for _, o := range applied {
		entry := application.Object{Group: o.Group, Kind: o.Kind, Namespace: o.Namespace, Name: o.Name}
		start := tasks.of(o)
		switch {
		case start != "":
			steps = append(steps, start)
		case o.Ends: // A deleted hook or task is no drift.
		case prune.IsWorkload(o.GroupKind()):
			stored, err := prune.Get(ctx, cfg.Client, o.GroupVersionKind, o.Namespace, o.Name)
			if err == nil && !prune.IsCreateOnly(stored.GetAnnotations()) { // Otherwise only the workload's absence is drift.
				entry = revision.ObjectOf(stored)
			}
			objects = append(objects, entry)
		default:
			objects = append(objects, entry)
		}
	}
	return cfg.claim().Done(ctx, steps, objects...)
}

// waitAndNote waits until objects are ready. It records each success of a task or a hook immediately, because a Job with a
// TTL leaves no other evidence.
func (cfg Config) waitAndNote(ctx context.Context, manifests []manifest.Manifest, objects []readiness.Object) error {
	finishes := cfg.stepsOf("finish", manifests, func(m manifest.Manifest) bool { return isTask(m) || isHook(m) })
	var noteErr error
	w := cfg.waiter()
	w.OnReady = func(o readiness.Object) {
		if step := finishes.of(o); step != "" {
			noteErr = cmp.Or(noteErr, cfg.claim().Done(ctx, []string{step}))
		}
	}
	err := w.Wait(ctx, objects)
	return errors.Join(err, noteErr)
}

// objectSteps has a step for some of the objects that are applied.
type objectSteps map[inventory.Ref]string

func (cfg Config) stepsOf(verb string, manifests []manifest.Manifest, matches func(manifest.Manifest) bool) objectSteps {
	steps := objectSteps{}
	for _, m := range manifests {
		if matches(m) {
			steps[inventory.Ref{Group: m.Group, Kind: m.Kind, Namespace: cmp.Or(m.Namespace, cfg.Namespace), Name: m.Name}] = cfg.stepOf(verb, m)
			steps[inventory.Ref{Group: m.Group, Kind: m.Kind, Name: m.Name}] = cfg.stepOf(verb, m) // The kind may be cluster-scoped.
		}
	}
	return steps
}

// of returns "" for an object without a step.
func (s objectSteps) of(o readiness.Object) string {
	return s[inventory.Ref{Group: o.Group, Kind: o.Kind, Namespace: o.Namespace, Name: o.Name}]
}
