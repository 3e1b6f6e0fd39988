package kinds

import (
	"context"
	"errors"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
)

// page is the most objects that are listed in one request, and deleted in one transaction.
const page = 500

// Left describes the objects that remain after Clear.
type Left struct {
	Count int64
	// Finalizers counts the objects by finalizer.
	Finalizers map[string]int64
}

// Clear deletes all objects of a type in a namespace, or in all namespaces if that is "", and reports what remains.
func Clear(ctx context.Context, client *sdk.Client, typ, namespace string) (Left, error) {
	for {
		left, deleted, err := sweep(ctx, client, typ, namespace)
		if err != nil || !deleted {
			return left, err
		}
	}
}

// sweep lists the objects once, page by page, and deletes those that are not terminating yet.
func sweep(ctx context.Context, client *sdk.Client, typ, namespace string) (left Left, deleted bool, err error) {
	objects := sdk.MetadataOf(client, typ)
	left.Finalizers = map[string]int64{}
	for opts := (sdk.ListOptions{Namespace: namespace, Limit: page}); ; {
		listed, err := objects.List(ctx, opts)
		if err != nil {
			return left, deleted, err
		}
		left.Count += int64(len(listed.Items))
		var ops []sdk.Operation
		for _, obj := range listed.Items {
			for _, f := range obj.GetFinalizers() {
				left.Finalizers[f]++
			}
			if obj.GetDeletionTimestamp() == nil {
				ops = append(ops, objects.DeleteOp(obj.GetNamespace(), obj.GetName(), sdk.DeleteOptions{
					UID: obj.GetUID(), Propagation: metav1.DeletePropagationBackground}))
			}
		}
		deleted = deleted || len(ops) > 0
		// Only the size of the metadata is known. Its managed fields grow with most lists in the object.
		for chunk := range slices.Chunk(ops, batch.Fit(batch.Largest(listed.Items))) {
			if err := transact(ctx, client, chunk); err != nil {
				return left, deleted, err
			}
		}
		opts.Continue = listed.Continue
		if opts.Continue == "" {
			return left, deleted, nil
		}
	}
}

// transact applies the deletions. A concurrently deleted object aborts the transaction, and the caller lists again.
func transact(ctx context.Context, client *sdk.Client, ops []sdk.Operation) error {
	_, err := client.Transact(ctx, ops...)
	switch {
	case apierrors.IsNotFound(err), apierrors.IsConflict(err), errors.Is(err, sdk.ErrAnswerTooLarge):
		return nil
	case apierrors.IsRequestEntityTooLargeError(err) && len(ops) > 1:
		// Objects that are not removed immediately are rewritten, and these are large.
		half := len(ops) / 2
		return errors.Join(transact(ctx, client, ops[:half]), transact(ctx, client, ops[half:]))
	}
	return err
}
