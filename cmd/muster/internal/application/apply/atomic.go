package apply

import (
	"context"
	"errors"
	"fmt"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/readiness"
	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/model/message/kubemessage"
	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
)

// commitAtomically applies a plan in one transaction, and returns the applied objects.
func (cfg Config) commitAtomically(ctx context.Context, p plan) ([]readiness.Object, error) {
	if len(p.rejected) > 0 {
		return nil, fmt.Errorf("nothing was applied: %w", errors.Join(p.rejected...))
	}
	if count := len(p.manifests) + len(cfg.inventoryOps); count > sdk.MaxOperations {
		return nil, fmt.Errorf("%d objects exceed the limit of %d per transaction: apply them in parts, or without --atomic", count, sdk.MaxOperations)
	}
	if err := cfg.waitUntilUnblocked(ctx, &p); err != nil {
		return nil, err
	}
	order := manifest.Order(p.manifests)
	if len(p.fit(order)) < len(order) {
		return nil, errors.New("nothing was applied: taking over these objects from kubectl apply needs too many operations for one transaction: apply them once without --atomic")
	}
	b := p.batch(order)
	b.tx.Add(cfg.inventoryOps...)
	done, err := cfg.commit(ctx, b)
	if err != nil {
		return nil, transactionError(err, p.manifests, b.of)
	}
	changes := make([]apiv1.Change, len(order))
	for at, i := range order {
		changes[i] = done.Changes[b.last[at]]
	}
	cfg.warn(done.Warnings)
	var out []readiness.Object
	for i, m := range p.manifests {
		cfg.printChange(m, changes[i])
		out = append(out, written(m, changes[i]))
	}
	return out, nil
}

func (cfg Config) commit(ctx context.Context, b *batch) (*sdk.Done, error) {
	if cfg.DryRun {
		return b.dryRun(ctx, cfg.Client)
	}
	if err := b.deleteReplaced(ctx, cfg.Client); err != nil {
		return nil, err
	}
	return b.tx.Commit(ctx, cfg.Client)
}

// transactionError explains why nothing was applied, or that the outcome is unknown. of maps each operation to
// its manifest.
func transactionError(err error, manifests []manifest.Manifest, of []int) error {
	var rejected *sdk.RefusedError
	switch {
	case errors.As(err, &rejected) && rejected.Index < len(of):
		m := manifests[of[rejected.Index]]
		return fmt.Errorf("nothing was applied: %s (%s) was rejected: %s%s", inNamespace(m), m.From, rejected.Reason(), hint(err))
	case sdk.OutcomeUnknown(err):
		return fmt.Errorf("the outcome is unknown: either all objects or none were applied; it is safe to apply again: %w", err)
	case apierrors.IsRequestEntityTooLargeError(err):
		return fmt.Errorf("nothing was applied: the objects are too large for one transaction; apply them in parts, or without --atomic: %w", err)
	case len(manifests) == 1: // the server reports no index for a single operation
		m := manifests[0]
		return fmt.Errorf("nothing was applied: %s (%s): %w%s", inNamespace(m), m.From, err, hint(err))
	}
	return fmt.Errorf("nothing was applied: %w", err)
}

// hints are remedies for the type errors of structured-merge-diff, which contain these texts.
var hints = []struct{ match, do string }{
	{": expected string, got ", "these values must be strings: put numbers, and words like true and yes, in quotes"},
	{": expected numeric ", "these values must be numbers: write them without quotes"},
	{": expected boolean, got ", "these values must be true or false: write them without quotes"},
}

// hint returns a remedy for an error, or "".
func hint(err error) string {
	for _, h := range hints {
		if strings.Contains(err.Error(), h.match) {
			return "\n" + h.do
		}
	}
	var status apierrors.APIStatus
	if !errors.As(err, &status) || status.Status().Details == nil {
		return ""
	}
	details := status.Status().Details
	if kubemessage.IsImmutableField(err.Error()) {
		if !prune.IsStateless(schema.GroupKind{Group: details.Group, Kind: details.Kind}) {
			return "\nleave this field unchanged, or use a new name: deleting the object could destroy its data"
		}
		return "\ndelete the object and apply it again, or leave this field unchanged"
	}
	if apierrors.IsNotFound(err) && details.Kind == "namespaces" {
		return "\nadd the namespace to the manifests, or create it: kubectl create namespace " + details.Name
	}
	for _, cause := range details.Causes {
		if cause.Type == metav1.CauseTypeFieldManagerConflict {
			return "\nuse --force-conflicts to take ownership of these fields"
		}
	}
	return ""
}
