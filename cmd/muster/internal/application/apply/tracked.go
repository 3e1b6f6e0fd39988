package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/redeploy"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/sdk"
)

// applyTracked applies manifests as a revision, and records their objects in cfg.Inventory. given has the manifests before
// their hooks were named or skipped.
func (cfg Config) applyTracked(ctx context.Context, given, manifests []manifest.Manifest, served []sdk.Kind) (err error) {
	declared := inventory.Declare(given, cfg.Namespace).Union(cfg.untouched)
	if declared.Has(cfg.Inventory.ConfigMap()) {
		return fmt.Errorf("%s is the inventory: remove it from the manifests", cfg.Inventory.ConfigMap())
	}
	content := cfg.contentOf(given, served)
	if content.Capture, err = captureMode(given); err != nil {
		return fmt.Errorf("nothing was applied: %w", err)
	}
	if cfg.restored != nil {
		content = *cfg.restored
		manifests = slices.DeleteFunc(manifests, skipsInRollback)
	}
	cfg.recorder, err = cfg.newRecorder(ctx, content)
	if err != nil {
		return fmt.Errorf("nothing was applied: %w", err)
	}
	cfg.adapter = &redeploy.Adapter{
		Inventory: *cfg.Inventory,
		Manifests: manifests,
		Namespace: cfg.Namespace,
		Elsewhere: cfg.Elsewhere,
		Served:    served,
		Manager:   cfg.Manager,
		Options:   cfg.Options,
		RetryJobs: cfg.Request.RetryFailed,
	}
	if err := cfg.prepare(ctx, manifests); err != nil {
		return fmt.Errorf("nothing was applied: %w", err)
	}
	if err := cfg.checkSiblings(ctx, manifests); err != nil {
		return fmt.Errorf("nothing was applied: %w", err)
	}
	obsolete, err := cfg.Inventory.Preview(ctx, declared, cfg.Elsewhere)
	if err != nil {
		return fmt.Errorf("nothing was applied: %w", err)
	}
	predecessors, err := cfg.findPredecessors(ctx, obsolete, manifests)
	if err == nil && (cfg.Preflight || len(predecessors) > 0) {
		err = cfg.preflight(ctx, manifests, served)
	}
	if err == nil {
		err = cfg.checkReplacements(ctx, manifests, predecessors, obsolete)
	}
	if err != nil {
		return fmt.Errorf("nothing was applied: %w%s", err, serviceHint(obsolete))
	}
	if err := cfg.captureData(ctx, manifests); err != nil {
		return fmt.Errorf("nothing was applied: %w", err)
	}
	err = cfg.recordAndApply(ctx, manifests, declared, predecessors)
	if err := cfg.finishRevision(ctx, declared, err); err != nil {
		err = fmt.Errorf("%w%s", err, serviceHint(obsolete))
		if cfg.Atomic { // It has undone the changes.
			return err
		}
		return cfg.claim().OfferRollback(err)
	}
	return nil
}

func (cfg Config) recordAndApply(ctx context.Context, manifests []manifest.Manifest, declared inventory.Set, predecessors []predecessor) (err error) {
	served := cfg.adapter.Served
	if cfg.Atomic || cfg.DryRun {
		cfg.inventoryOps, err = cfg.Inventory.BeginOps(ctx, declared)
	} else {
		manifests, err = cfg.beginInventory(ctx, manifests, declared, served)
	}
	if err != nil {
		return err
	}
	if cfg.DryRun {
		return cfg.applyAll(ctx, manifests, served)
	}
	if err := cfg.keepHookNames(ctx, manifests); err != nil {
		return err
	}
	for _, p := range predecessors {
		if err := cfg.deletePredecessor(ctx, p); err != nil {
			return err
		}
	}
	if err := cfg.applyAll(ctx, manifests, served); err != nil {
		return err
	}
	return cfg.Inventory.Finish(ctx, declared)
}

// prepare checks the manifests, and marks them as members of the inventory.
func (cfg Config) prepare(ctx context.Context, manifests []manifest.Manifest) error {
	var errs []error
	for i := range manifests {
		m := &manifests[i]
		errs = append(errs, cfg.adapter.Guard(ctx, *m), redeploy.EncodeStringData(m), m.Annotate(inventorymeta.Annotation, cfg.Inventory.ID()))
		if cfg.CheckRollouts {
			errs = append(errs, redeploy.CheckRollout(m))
		}
	}
	return errors.Join(errs...)
}

// preflight is a silent dry run that accepts the objects for which the real apply would wait.
func (cfg Config) preflight(ctx context.Context, manifests []manifest.Manifest, served []sdk.Kind) error {
	cfg.DryRun = true
	cfg.Preflight = true
	cfg.Out = io.Discard
	cfg.Err = io.Discard
	cfg.Warnings = nil
	expected := expectationsOf(manifests)
	served = expected.with(served)
	return cfg.dryRun(ctx, cfg.plan(manifests, served, func(kind schema.GroupVersionKind) bool { return expected.expects(kind, served) }))
}

// beginInventory applies the inventory's namespace if the manifests have it, and then claims the revision and writes the
// inventory. It returns the other manifests.
func (cfg Config) beginInventory(ctx context.Context, manifests []manifest.Manifest, declared inventory.Set, served []sdk.Kind) ([]manifest.Manifest, error) {
	var namespace, others []manifest.Manifest
	for _, m := range manifests {
		if m.Group == "" && m.Kind == "Namespace" && m.Name == cfg.Inventory.Namespace {
			namespace = append(namespace, m)
		} else {
			others = append(others, m)
		}
	}
	if _, err := cfg.applySequentially(ctx, namespace, manifests, served); err != nil {
		return nil, err
	}
	err := cfg.claimRevision(ctx)
	if err == nil {
		err = cfg.Inventory.Begin(ctx, declared)
	}
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, hint(err))
	}
	return others, cfg.Inventory.SetRecorded(ctx, cfg.claim() != nil)
}

// adapt changes the operations of a plan's manifest to suit its existing object.
func (cfg Config) adapt(ctx context.Context, p *plan, i int, existing *metav1.PartialObjectMetadata) (err error) {
	m := p.manifests[i]
	if prune.IsCreateOnly(annotations(m)) || (cfg.restored != nil && isClaim(m)) { // A PVC cannot shrink.
		patch := fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, inventorymeta.Annotation, cfg.Inventory.ID())
		p.first[i] = nil
		p.operations[i] = sdk.MetadataOf(cfg.Client, p.types[i]).PatchOp(m.Namespace, m.Name, types.MergePatchType, patch)
		return nil
	}
	h, _ := hookOf(m)
	// The real apply deletes such a hook before it gets here.
	replace := cfg.DryRun && cfg.Wait && slices.Contains(h.deletions, deletionBefore) && prune.IsStateless(m.GroupKind())
	if !replace {
		replace, err = cfg.adapter.Adapt(ctx, &m)
	}
	if err != nil {
		return rejectedError{err}
	}
	p.operations[i] = sdk.ApplyTypeOp(p.types[i], cfg.Manager, m.JSON, cfg.Options...)
	if replace {
		p.first[i] = nil
		p.replacements[i], err = cfg.newReplacement(m, p.types[i], existing.UID)
	}
	if previous := existing.Annotations[inventorymeta.Annotation]; previous != "" && previous != cfg.Inventory.ID() {
		_, _ = fmt.Fprintf(cfg.Err, "Taking over %s from inventory %s\n", inNamespace(m), previous)
	}
	return err
}
