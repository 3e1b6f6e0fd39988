package apply

import (
	"context"
	"fmt"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/sdk"
)

// replacement deletes an object before its manifest is applied. One transaction cannot do both, so a dry run validates
// the manifest under another name first.
type replacement struct {
	deletion, standIn sdk.Operation
}

func (cfg Config) newReplacement(m manifest.Manifest, typ string, existing types.UID) (*replacement, error) {
	const maxPrefix = 40 // A Job's name must fit in a label.
	prefix := strings.TrimRight(m.Name[:min(len(m.Name), maxPrefix)], ".")
	if err := m.Set(prefix+"-"+rand.String(8), "metadata", "name"); err != nil {
		return nil, err
	}
	options := sdk.DeleteOptions{UID: existing, Propagation: metav1.DeletePropagationBackground}
	return &replacement{
		deletion: sdk.MetadataOf(cfg.Client, typ).DeleteOp(m.Namespace, m.Name, options),
		standIn:  sdk.ApplyTypeOp(typ, cfg.Manager, m.JSON, cfg.Options...),
	}, nil
}

// dryRun validates a batch as if the objects that it replaces were gone.
func (b *batch) dryRun(ctx context.Context, client *sdk.Client) (*sdk.Done, error) {
	operations := slices.Clone(b.tx.Operations())
	for at, r := range b.replacements {
		operations[at] = r.standIn
	}
	return new(sdk.Transaction).Add(operations...).DryRun(ctx, client)
}

// deleteReplaced deletes the objects that a batch replaces, if the batch is valid.
func (b *batch) deleteReplaced(ctx context.Context, client *sdk.Client) error {
	if len(b.replacements) == 0 {
		return nil
	}
	if _, err := b.dryRun(ctx, client); err != nil {
		return err
	}
	for _, r := range b.replacements {
		if _, err := client.Transact(ctx, r.deletion); err != nil && !apierrors.IsNotFound(err) {
			return fmt.Errorf("%s: %s", r.deletion, sdk.Reason(err)) // The error's index does not refer to the batch.
		}
	}
	return nil
}
