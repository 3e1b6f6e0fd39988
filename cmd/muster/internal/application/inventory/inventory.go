// Package inventory records which objects a set of manifests has applied, and prunes those that it no longer has.
//
// An object is pruned only if the inventory lists it, its annotation names the inventory, and the caller's manifests
// lack it. An inventory that was edited, restored or deleted can therefore leave objects behind, but cannot delete more.
package inventory

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/musterhq/muster/internal/model/application"
	"github.com/musterhq/muster/sdk"
)

const (
	maxNameLength = 200
	// maxAttempts limits the retries after concurrent changes.
	maxAttempts = 10
)

// ErrIncomplete means that the latest apply with an inventory has not succeeded, or had other objects.
var ErrIncomplete = errors.New("nothing was pruned, because another apply with this inventory has started, or the last apply did not finish: apply again")

// Inventory is a named list of objects in a ConfigMap.
type Inventory struct {
	Client          *sdk.Client
	Namespace, Name string
}

// ValidateName returns an error unless an inventory can have the name.
func ValidateName(name string) error {
	if len(name) > maxNameLength || len(validation.IsDNS1123Subdomain(name)) > 0 {
		return fmt.Errorf("invalid inventory name %q: use up to %d lowercase letters, digits, hyphens and dots, such as shop", name, maxNameLength)
	}
	return nil
}

// ID returns the value of inventorymeta.Annotation for the inventory's objects.
func (inv Inventory) ID() string { return inv.Namespace + "/" + inv.Name }

// ConfigMap identifies the ConfigMap that stores the inventory.
func (inv Inventory) ConfigMap() Ref {
	return Ref{Kind: "ConfigMap", Namespace: inv.Namespace, Name: inv.Application().IndexName()}
}

// Application returns the inventory's objects as an application.
func (inv Inventory) Application() application.ID {
	return application.ID{Namespace: inv.Namespace, Kind: application.Manifests, Name: inv.Name}
}

// Objects returns the objects that the inventory lists.
func (inv Inventory) Objects(ctx context.Context) (Set, error) {
	r, err := inv.read(ctx)
	if err != nil {
		return nil, err
	}
	return sets.KeySet(r.objects), nil
}

// SetRecorded notes whether the latest apply is a revision in the application's record.
func (inv Inventory) SetRecorded(ctx context.Context, recorded bool) error {
	return inv.update(ctx, func(r *record) { r.recorded = recorded })
}

// Begin records objects before they are applied, so that an interrupted apply leaves no untracked object.
func (inv Inventory) Begin(ctx context.Context, declared Set) error {
	return inv.update(ctx, func(r *record) { r.begin(declared) })
}

// BeginOps returns the write of Begin, if it needs one, for the caller's transaction.
func (inv Inventory) BeginOps(ctx context.Context, declared Set) ([]sdk.Operation, error) {
	r, err := inv.read(ctx)
	if err != nil {
		return nil, err
	}
	r.begin(declared)
	return r.writeOps()
}

// Finish records that the objects were applied, which allows Prune unless an apply of other objects has begun since.
func (inv Inventory) Finish(ctx context.Context, declared Set) error {
	return inv.update(ctx, func(r *record) {
		r.add(declared) // A concurrent Prune drops the entries of objects that do not exist yet.
		r.complete = r.complete || r.digest == digestOf(declared)
	})
}

func (inv Inventory) update(ctx context.Context, change func(*record)) error {
	err := retry(func() error {
		r, err := inv.read(ctx)
		if err != nil {
			return err
		}
		change(r)
		ops, err := r.writeOps()
		if err != nil {
			return err
		}
		_, err = new(sdk.Transaction).Add(ops...).Commit(ctx, inv.Client)
		return err
	})
	if err != nil {
		return fmt.Errorf("update inventory %s: %w", inv.ID(), err)
	}
	return nil
}

// retry repeats an attempt that another client has overtaken, or whose outcome is unknown.
func retry(attempt func() error) (err error) {
	for range maxAttempts {
		err = attempt()
		isOvertaken := apierrors.IsConflict(err) || apierrors.IsAlreadyExists(err) || apierrors.IsNotFound(err)
		if err == nil || (!isOvertaken && !sdk.OutcomeUnknown(err)) {
			break
		}
	}
	return err
}
