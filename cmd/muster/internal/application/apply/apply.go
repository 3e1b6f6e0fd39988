// Package apply creates or updates objects from manifests with server-side apply, either in one transaction or
// one object at a time. It implements `muster apply`.
package apply

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/apply/redeploy"
	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

// Config configures Run.
type Config struct {
	Client *sdk.Client
	// Namespace is the default for objects that specify none.
	Namespace string
	// Manager is the field manager.
	Manager string
	// Atomic applies all or nothing.
	Atomic bool
	// DryRun validates on the server without storing anything.
	DryRun bool
	// Wait waits for the objects to become ready, wave by wave.
	Wait bool
	// Logs returns the last log lines of a failing container. It may be nil.
	Logs func(ctx context.Context, namespace, pod, container string, previous bool) []string
	// Options apply to every write.
	Options []sdk.WriteOption
	// Out receives one line per applied object. Err receives warnings and progress.
	Out, Err io.Writer
	// Warnings, if set, collects the warnings in place of Err.
	Warnings *[]string
	// Timeout, unless it is 0, limits Run. It starts again after the steps of a checked rollout.
	Timeout time.Duration
	// OnApproval, if set, is called repeatedly while a rollout awaits a user.
	OnApproval func()

	// Inventory, if set, tracks the objects for a later Prune, and enables package redeploy and the following fields.
	Inventory *inventory.Inventory
	// Elsewhere has the objects of other inventories' manifests.
	Elsewhere inventory.Set
	// Siblings, if set, returns the names of the inventories whose manifests Elsewhere covers, in Inventory's namespace.
	Siblings func(context.Context) ([]string, error)
	// Preflight applies nothing if a dry run rejects an object.
	Preflight bool
	// CheckRollouts enables checked rollouts where a rollback is safe, and makes Wait observe the pods of all workloads.
	CheckRollouts bool
	// Request says who deploys the revision. Its RetryFailed runs a failed Job again, even if its manifest is unchanged.
	Request revision.Request

	aggregatedAPIs aggregated
	adapter        *redeploy.Adapter // nil without an Inventory
	recorder       *recorder         // nil without an Inventory
	restored       *revision.Content // nil except in a rollback
	untouched      inventory.Set     // the objects that a rollback neither applies nor prunes
	inventoryOps   []sdk.Operation   // the end of an atomic transaction
	restartTimeout func()            // nil without a Timeout
}

// Run applies manifests. With Atomic, an error names the rejected object, and nothing was applied. Otherwise it
// lists the objects that were not applied. The error contains a *readiness.RolloutError if a checked rollout has failed.
func Run(ctx context.Context, cfg Config, manifests []manifest.Manifest) error {
	if len(manifests) == 0 {
		return errors.New("no objects found in the manifests")
	}
	if cfg.Timeout > 0 {
		var stop func()
		ctx, cfg.restartTimeout, stop = withRestartableTimeout(ctx, cfg.Timeout)
		defer stop()
	}
	given := manifests
	manifests, err := nameHooks(manifests)
	if err != nil {
		return err
	}
	served, err := cfg.kinds(ctx)
	if err != nil {
		return err
	}
	manifests, skipped := withoutUnusedHooks(manifests)
	cfg.warn(skipped)
	cfg.aggregatedAPIs = cfg.aggregatedIn(ctx, manifests, expectationsOf(manifests).with(served))
	if cfg.Inventory != nil {
		return cfg.applyTracked(ctx, given, manifests, served)
	}
	return cfg.applyAll(ctx, manifests, served)
}

func (cfg Config) applyAll(ctx context.Context, manifests []manifest.Manifest, served []sdk.Kind) error {
	switch {
	case cfg.Atomic:
		return cfg.applyAtomically(ctx, cfg.plan(manifests, expectationsOf(manifests).with(served), nil))
	case cfg.DryRun:
		return cfg.dryRun(ctx, cfg.plan(manifests, expectationsOf(manifests).with(served), nil))
	case cfg.Wait:
		return cfg.applyWaves(ctx, manifests, served)
	}
	applied, err := cfg.applySequentially(ctx, manifests, manifests, served)
	return errors.Join(err, cfg.noteApplied(ctx, "", manifests, applied))
}

// applyAtomically applies all objects or none, and waits for them if cfg.Wait is set.
func (cfg Config) applyAtomically(ctx context.Context, p plan) error {
	if !cfg.Wait {
		_, err := cfg.commitAndRecord(ctx, p)
		return err
	}
	runs := cfg.hookRuns(p)
	// Deleting old Job and Pod hooks is harmless even if the transaction then fails. Other hooks are updated.
	finished := slices.DeleteFunc(slices.Clone(runs), func(r hookRun) bool { return r.Kind != "Job" && r.Kind != "Pod" })
	if err := cfg.deleteHooks(ctx, finished, deletionBefore); err != nil {
		return err
	}
	written, err := cfg.commitAndRecord(ctx, p)
	if err == nil {
		err = cfg.waiter().Wait(ctx, written)
	}
	if err != nil {
		return cfg.afterFailure(ctx, runs, err)
	}
	return cfg.deleteHooks(ctx, runs, deletionSucceeded)
}

// commitAndRecord claims the revision after the transaction, which may create the record's namespace, or change nothing.
func (cfg Config) commitAndRecord(ctx context.Context, p plan) ([]readiness.Object, error) {
	applied, err := cfg.commitAtomically(ctx, p)
	if err != nil || cfg.recorder == nil || cfg.DryRun {
		return applied, err
	}
	if err := cfg.claimRevision(ctx); err != nil {
		return nil, fmt.Errorf("the objects were applied, but are no revision: %w", err)
	}
	return applied, errors.Join(cfg.Inventory.SetRecorded(ctx, cfg.claim() != nil), cfg.noteApplied(ctx, "", p.manifests, applied))
}

// discoveryTimeout limits the first request, so that an unreachable cluster fails quickly.
const discoveryTimeout = 15 * time.Second

func (cfg Config) kinds(ctx context.Context) ([]sdk.Kind, error) {
	ctx, cancel := context.WithTimeout(ctx, discoveryTimeout)
	defer cancel()
	return cfg.Client.Kinds(ctx)
}

func inNamespace(m manifest.Manifest) string {
	if m.Namespace == "" {
		return m.String()
	}
	return m.String() + " in namespace " + m.Namespace
}

// changeVerbs are the words that kubectl prints.
var changeVerbs = map[apiv1.Change]string{
	apiv1.Change_CHANGE_NONE:    "unchanged",
	apiv1.Change_CHANGE_CREATED: "created",
	apiv1.Change_CHANGE_UPDATED: "configured",
	apiv1.Change_CHANGE_DELETED: "deleted", // the object was terminating, and this change released it
}

func (cfg Config) printChange(m manifest.Manifest, change apiv1.Change) {
	suffix := ""
	if cfg.DryRun {
		suffix = " (server dry run)"
	}
	_, _ = fmt.Fprintf(cfg.Out, "%s %s%s\n", m, changeVerbs[change], suffix)
}

func (cfg Config) warn(warnings []string) {
	if cfg.Warnings != nil {
		*cfg.Warnings = append(*cfg.Warnings, warnings...)
		return
	}
	for _, text := range warnings {
		_, _ = fmt.Fprintf(cfg.Err, "Warning: %s\n", text)
	}
}
