package inventory

import (
	"context"
	"errors"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/policy/prune"
	"github.com/musterhq/muster/cmd/muster/internal/application/revision"
	"github.com/musterhq/muster/internal/model/inventorymeta"
	"github.com/musterhq/muster/sdk"
)

// Options configure Prune.
type Options struct {
	// Declared has the objects that were applied last. An empty set needs no such apply, and implies HoldAll.
	Declared Set
	// Elsewhere has the objects of other inventories' manifests, which may not have been applied yet.
	Elsewhere Set
	// Peers, if set, returns the names of other inventories in the namespace. The objects that they list are not deleted.
	Peers func(context.Context) ([]string, error)
	// HoldAll deletes only confirmed objects.
	HoldAll bool
	// Confirmed are held objects to delete. Forget are obsolete objects to keep and no longer track.
	Confirmed, Forget []types.UID
	// DryRun changes nothing, and assumes that Declared has been applied.
	DryRun bool
}

// Item is an obsolete object.
type Item struct {
	Ref
	UID types.UID `json:"uid"`
	// Reason and Detail are those of prune.Verdict.
	Reason prune.Reason `json:"reason,omitempty"`
	Detail string       `json:"detail,omitempty"`
}

// Result says what has become of the obsolete objects.
type Result struct {
	// Held objects await a user's decision, and Deferred objects a later Prune. Released objects are no longer tracked.
	Deleted, Held, Deferred, Released []Item
	// Terminating objects were already being deleted.
	Terminating []Item
	Warnings    []string
}

// Prune deletes the obsolete objects whose deletion is safe or confirmed. It returns ErrIncomplete unless Finish has
// recorded the declared objects. After an error, the result has the changes that were made.
func (inv Inventory) Prune(ctx context.Context, options Options) (Result, error) {
	var result Result
	for more := true; more; {
		err := retry(func() error {
			p, err := inv.plan(ctx, options)
			if err != nil {
				return err
			}
			more, err = p.execute(ctx, &result)
			return err
		})
		if err != nil {
			return result, fmt.Errorf("prune inventory %s: %w", inv.ID(), err)
		}
	}
	return result, nil
}

// Preview is a dry run of Prune if a workload or a Service is obsolete, and otherwise returns nothing. Only those can be
// in the way of new objects.
func (inv Inventory) Preview(ctx context.Context, declared, elsewhere Set) (Result, error) {
	r, err := inv.read(ctx)
	if err != nil {
		return Result{}, err
	}
	for ref := range r.objects {
		if !declared.Has(ref) && (prune.IsWorkload(ref.groupKind()) || ref.Kind == "Service") {
			return inv.Prune(ctx, Options{Declared: declared, Elsewhere: elsewhere, DryRun: true})
		}
	}
	return Result{}, nil
}

// maxChanges limits the objects of one transaction, whose response contains them all.
const maxChanges = 100

// execute commits the first changes of the plan together with the inventory, so that they fail if another apply has
// begun. It adds them to the result, and reports whether changes remain.
func (p *plan) execute(ctx context.Context, result *Result) (more bool, err error) {
	next := Result{Deleted: result.Deleted, Released: result.Released, Warnings: append(result.Warnings, p.warnings...)}
	next.Terminating = p.terminating
	var tx sdk.Transaction
	for _, c := range p.candidates {
		item := Item{Ref: refOf(c.Object), UID: c.GetUID(), Reason: c.Verdict.Reason, Detail: c.Verdict.Detail}
		switch {
		case item.Reason == prune.Referenced || item.Reason == prune.Moving:
			next.Deferred = append(next.Deferred, item)
		case item.Reason != "" && item.Reason != prune.Kept:
			next.Held = append(next.Held, item)
		case tx.Len() == maxChanges && !p.DryRun:
			more = true
		case item.Reason == prune.Kept:
			next.Released = append(next.Released, item)
			tx.Add(p.releaseOp(c))
			delete(p.record.objects, c.key)
		default:
			next.Deleted = append(next.Deleted, item)
			tx.Add(p.deleteOp(c))
			delete(p.record.objects, c.key)
		}
	}
	if !p.DryRun {
		if err := p.commit(ctx, &tx); err != nil {
			return false, err
		}
	}
	*result = next
	return more, nil
}

func (p *plan) commit(ctx context.Context, tx *sdk.Transaction) error {
	write, err := p.record.writeOps()
	if err != nil {
		return err
	}
	if len(p.record.objects) == 0 {
		store, _ := revision.Open(ctx, p.Client, p.Application()) // A damaged record goes too.
		for _, o := range store.Objects() {
			tx.Add(prune.DeleteOp(o, sdk.DeleteOptions{}))
		}
	}
	_, err = tx.Add(write...).Commit(ctx, p.Client)
	switch {
	case errors.Is(err, sdk.ErrAnswerTooLarge): // The transaction has been committed.
		return nil
	case apierrors.IsForbidden(err), apierrors.IsInvalid(err):
		return fmt.Errorf("%w\ndelete the object yourself, or annotate it with %s=disabled to keep it", err, prune.KeepAnnotation)
	}
	return err
}

// deleteOp fails if the object has changed since the decision, as it does when another inventory adopts it.
func (p *plan) deleteOp(c *candidate) sdk.Operation {
	options := sdk.DeleteOptions{UID: c.GetUID(), ResourceVersion: c.GetResourceVersion(), Propagation: metav1.DeletePropagationBackground}
	if c.GetNamespace() == "" && prune.IsStateless(c.Kind) { // Its dependents can be in any namespace, and were not checked.
		options.Propagation = metav1.DeletePropagationOrphan
	}
	return sdk.MetadataOf(p.Client, p.kinds[c.Kind].Type).DeleteOp(c.GetNamespace(), c.GetName(), options)
}

// releaseOp removes the inventory's annotation.
func (p *plan) releaseOp(c *candidate) sdk.Operation {
	patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q,"annotations":{%q:null}}}`,
		c.GetResourceVersion(), inventorymeta.Annotation)
	return sdk.MetadataOf(p.Client, p.kinds[c.Kind].Type).PatchOp(c.GetNamespace(), c.GetName(), types.MergePatchType, patch)
}
