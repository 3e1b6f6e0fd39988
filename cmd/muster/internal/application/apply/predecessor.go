package apply

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/cmd/muster/internal/application/inventory"
	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/process/wait"
	"github.com/musterhq/muster/sdk"
)

// predecessor is an obsolete workload that has a new workload's volume or host port, as after a rename. It cannot wait
// to be pruned.
type predecessor struct {
	inventory.Item
	stored prune.Object
	// conflict names the new workload and what it needs.
	conflict string
}

// findPredecessors returns an error if a predecessor may not be deleted. obsolete is the result of a dry run.
func (cfg Config) findPredecessors(ctx context.Context, obsolete inventory.Result, manifests []manifest.Manifest) ([]predecessor, error) {
	var found []predecessor
	for _, item := range slices.Concat(obsolete.Deleted, obsolete.Terminating, obsolete.Held, obsolete.Released) {
		kind := schema.GroupVersionKind{Group: item.Group, Version: "v1", Kind: item.Kind}
		if !prune.IsWorkload(kind.GroupKind()) {
			continue
		}
		stored, err := prune.Get(ctx, cfg.Client, kind, item.Namespace, item.Name)
		if apierrors.IsNotFound(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		conflict, err := cfg.conflictWith(ctx, stored, manifests)
		switch {
		case err != nil:
			return nil, err
		case conflict == "":
		case item.Reason != "" || cfg.Atomic:
			return nil, fmt.Errorf("%s, but %s still uses it, and is not deleted first because %s: keep the old name, or stop the old workload with kubectl",
				conflict, item.Ref, cmp.Or(item.Detail, "the apply is atomic"))
		default:
			found = append(found, predecessor{item, stored, conflict})
		}
	}
	return found, nil
}

// conflictWith describes what a manifest needs of an old workload, unless the two already share it.
func (cfg Config) conflictWith(ctx context.Context, old prune.Object, manifests []manifest.Manifest) (string, error) {
	var conflicts prune.Conflicts
	for _, m := range manifests {
		if !prune.IsWorkload(m.GroupKind()) || cmp.Or(m.Namespace, cfg.Namespace) != old.GetNamespace() {
			continue
		}
		next, _ := prune.Decode(m.JSON) // The server reports an invalid manifest.
		if conflicts.Needs(old, prune.Object{}, next) == "" {
			continue
		}
		live, err := prune.Get(ctx, cfg.Client, m.GroupVersionKind, old.GetNamespace(), m.Name)
		if err != nil && !apierrors.IsNotFound(err) {
			return "", err
		}
		if needed := conflicts.Needs(old, live, next); needed != "" {
			return fmt.Sprintf("%s needs %s", m, needed), nil
		}
	}
	return "", nil
}

// deletePredecessor returns once the workload's pods are gone.
func (cfg Config) deletePredecessor(ctx context.Context, p predecessor) error {
	_, _ = fmt.Fprintf(cfg.Err, "Waiting for %s to stop, because %s\n", p.Ref, p.conflict)
	objects := sdk.MetadataOf(cfg.Client, sdk.TypeName(p.stored.Object))
	err := objects.Delete(ctx, p.Namespace, p.Name, sdk.DeleteOptions{UID: p.UID, Propagation: metav1.DeletePropagationForeground})
	for err == nil {
		wait.Sleep(ctx, minBackoff)
		_, err = objects.Get(ctx, p.Namespace, p.Name)
	}
	if !apierrors.IsNotFound(err) {
		return fmt.Errorf("%s, but %s has not stopped: %w", p.conflict, p.Ref, cmp.Or(context.Cause(ctx), err))
	}
	_, _ = fmt.Fprintf(cfg.Out, "%s pruned\n", p.Ref)
	return nil
}

// serviceHint explains why a renamed Service can fail.
func serviceHint(obsolete inventory.Result) string {
	var names []string
	for _, item := range slices.Concat(obsolete.Deleted, obsolete.Held, obsolete.Deferred) {
		if item.Group == "" && item.Kind == "Service" && item.Reason != prune.Moving {
			names = append(names, item.String())
		}
	}
	if len(names) == 0 {
		return ""
	}
	return "\nif a new Service needs the port or address of a removed Service, delete that Service with kubectl first: " + strings.Join(names, ", ")
}
