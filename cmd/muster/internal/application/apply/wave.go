package apply

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/rollback"
	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/rollout"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

// waveAnnotation delays an object until all lower waves are ready. It is Argo CD's annotation, which existing
// manifests already use.
const waveAnnotation = "argocd.argoproj.io/sync-wave"

// wave identifies a group of objects that are applied together.
type wave struct {
	phase  int // before, during or after the installation; see conventions
	number int
}

func (w wave) compare(o wave) int {
	return cmp.Or(cmp.Compare(w.phase, o.phase), cmp.Compare(w.number, o.number))
}

// part is a wave with its manifests.
type part struct {
	wave
	manifests []manifest.Manifest
}

// waves groups manifests by wave. CRDs and namespaces always go first, because the server cannot validate the
// objects that depend on them until they exist.
func waves(manifests []manifest.Manifest) ([]part, error) {
	by := map[wave][]manifest.Manifest{}
	first := wave{phase: -3}
	var errs []error
	for _, m := range manifests {
		at, err := waveOf(m)
		if err != nil {
			errs = append(errs, err)
		}
		if isCRD(m) || (m.Kind == "Namespace" && m.Group == "") {
			at = first
		}
		by[at] = append(by[at], m)
	}
	if len(errs) > 0 {
		return nil, errors.Join(errs...)
	}
	var out []part
	for _, at := range slices.SortedFunc(maps.Keys(by), wave.compare) {
		out = append(out, part{at, by[at]})
	}
	return out, nil
}

func waveOf(m manifest.Manifest) (wave, error) {
	values, names := annotations(m), []string{waveAnnotation}
	h, _ := hookOf(m)
	if h.weight != "" {
		names = []string{h.weight, waveAnnotation}
	}
	out := wave{phase: h.phase}
	for _, name := range names {
		text, ok := values[name]
		if !ok {
			continue
		}
		var err error
		if out.number, err = strconv.Atoi(strings.TrimSpace(text)); err != nil {
			return out, fmt.Errorf("%s (%s): annotation %s: %q is not an integer", m, m.From, name, text)
		}
	}
	return out, nil
}

func annotations(m manifest.Manifest) map[string]string {
	var object struct {
		Metadata struct {
			Annotations map[string]string `json:"annotations"`
		} `json:"metadata"`
	}
	if json.Unmarshal(m.JSON, &object) != nil {
		return nil // the server reports invalid annotations
	}
	return object.Metadata.Annotations
}

// applyWaves applies each wave after the previous one is ready.
func (cfg Config) applyWaves(ctx context.Context, manifests []manifest.Manifest, served []sdk.Kind) error {
	parts, err := waves(manifests)
	if err != nil {
		return err
	}
	later := len(manifests)
	var runs []hookRun // the hooks of the current phase
	for i, part := range parts {
		later -= len(part.manifests)
		runs = append(runs, cfg.hookRuns(cfg.plan(part.manifests, served, nil))...)
		err = cfg.applyAndWait(ctx, part, manifests, served)
		switch {
		case err != nil:
			err = cfg.afterFailure(ctx, runs, err)
		case i == len(parts)-1 || parts[i+1].phase != part.phase:
			err = cfg.deleteHooks(ctx, runs, deletionSucceeded)
			runs = nil
		}
		if err != nil && later > 0 {
			return fmt.Errorf("%w\n%d objects in later waves were not applied", err, later)
		}
		if err != nil {
			return err
		}
		if served, err = cfg.Client.Kinds(ctx); err != nil {
			return err
		}
	}
	return nil
}

// applyAndWait applies what remains of one wave, and waits until the wave is ready.
func (cfg Config) applyAndWait(ctx context.Context, p part, all []manifest.Manifest, served []sdk.Kind) error {
	todo, observed, err := cfg.remaining(ctx, p, all, served)
	if err != nil {
		return err
	}
	if err := cfg.deleteHooks(ctx, cfg.hookRuns(cfg.plan(todo, served, nil)), deletionBefore); err != nil {
		return err
	}
	written, err := cfg.applySequentially(ctx, todo, all, served)
	if err != nil {
		return errors.Join(err, cfg.noteApplied(ctx, "", todo, written))
	}
	if err := cfg.noteApplied(ctx, p.step(), todo, written); err != nil {
		return err
	}
	return cfg.waitAndNote(ctx, p.manifests, append(written, observed...))
}

func (cfg Config) waiter() *readiness.Waiter {
	w := &readiness.Waiter{Client: cfg.Client, Logs: cfg.Logs, Out: cfg.Out, Err: cfg.Err, OnStep: cfg.onStep}
	w.RepairsStatefulSets = cfg.Inventory != nil
	if cfg.CheckRollouts {
		w.Observation = rollback.Observation
	}
	return w
}

func (cfg Config) onStep(phase rollout.Phase) {
	if cfg.restartTimeout != nil {
		cfg.restartTimeout()
	}
	if cfg.OnApproval != nil && phase == rollout.AwaitingApproval {
		cfg.OnApproval()
	}
}

func written(m manifest.Manifest, change apiv1.Change) readiness.Object {
	return readiness.Object{
		GroupVersionKind: m.GroupVersionKind, Namespace: m.Namespace, Name: m.Name, Title: inNamespace(m), Fresh: change != apiv1.Change_CHANGE_NONE, Ends: isHook(m),
	}
}
