// Package redeploy adapts manifests to the objects that already exist, so that they can be applied unattended. It
// keeps autoscaled replicas, replaces Jobs, and rejects the updates after which a controller would delete data.
package redeploy

import (
	"context"
	"fmt"
	"slices"

	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

// Adapter adapts the manifests of one apply. It is not safe for concurrent use.
type Adapter struct {
	Inventory inventory.Inventory
	// Manifests are all manifests of the apply, and Namespace is their default namespace.
	Manifests []manifest.Manifest
	Namespace string
	// Elsewhere has the objects of other inventories' manifests.
	Elsewhere inventory.Set
	Served    []sdk.Kind
	// Manager and Options are those of the writes.
	Manager string
	Options []sdk.WriteOption
	// RetryJobs also replaces a failed Job whose manifest is unchanged.
	RetryJobs bool

	autoscalers map[string][]autoscaler // by namespace
}

// Adapt changes the manifest of an existing object, and reports whether that object must be deleted first. It returns
// ErrJobRunning if the caller should try again later.
func (a *Adapter) Adapt(ctx context.Context, m *manifest.Manifest) (replace bool, err error) {
	switch m.GroupKind().String() {
	case "Job.batch":
		return a.replacesJob(ctx, *m)
	case "PersistentVolume":
		return false, a.guardVolume(ctx, *m)
	}
	err = a.keepReplicas(ctx, m)
	if err == nil && m.GroupKind().String() == "StatefulSet.apps" {
		err = a.guardScaleDown(ctx, *m)
	}
	return false, err
}

// Risk says why the deletion of a manifest's existing object could destroy data. It returns ErrJobRunning for a Job or
// a pod in the middle of its work.
func (a *Adapter) Risk(ctx context.Context, m manifest.Manifest) (prune.Verdict, error) {
	o, namespace, err := a.inspect(ctx, m)
	if err != nil {
		return prune.Verdict{}, err
	}
	runsOnce := m.Kind == "Job" || m.Kind == "Pod"
	if runsOnce && slices.ContainsFunc(append(namespace.Dependents(o), o), isWorking) {
		return prune.Verdict{}, ErrJobRunning
	}
	return namespace.Risk(o), nil
}

func (a *Adapter) inspect(ctx context.Context, m manifest.Manifest) (prune.Object, prune.Namespace, error) {
	o, err := prune.Get(ctx, a.Inventory.Client, m.GroupVersionKind, m.Namespace, m.Name)
	if err != nil {
		return o, prune.Namespace{}, fmt.Errorf("read the existing object: %w", err)
	}
	namespace, err := prune.ReadNamespace(ctx, a.Inventory.Client, a.Served, m.Namespace)
	return o, namespace, err
}
