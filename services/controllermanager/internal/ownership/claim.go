package ownership

import (
	"context"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/process/batch"
	"github.com/musterhq/muster/sdk"
)

// Claim adopts and releases the sorted objects, ignoring deleted ones. The watch events trigger the owner's
// next reconcile. finalizers are added on adoption and removed on release.
func Claim[O, T sdk.Object](ctx context.Context, client *sdk.Client, owner O, kind schema.GroupVersionKind, sorted Sorted[T], finalizers ...string) error {
	if len(sorted.Adopt) > 0 {
		if may, err := MayAdopt(ctx, client, owner); err != nil || !may {
			return err
		}
	}
	objects := slices.Concat(sorted.Adopt, sorted.Release)
	update := func(i int) sdk.Operation {
		obj := objects[i].DeepCopyObject().(T)
		obj.SetFinalizers(without(obj.GetFinalizers(), finalizers))
		if i < len(sorted.Adopt) {
			Adopted(owner, kind, obj)
			obj.SetFinalizers(append(obj.GetFinalizers(), finalizers...))
		} else {
			Released(owner, obj)
		}
		return sdk.UpdateOp(obj)
	}
	for _, err := range batch.Each(ctx, client.TransactEach, objects, update) {
		if err != nil && !apierrors.IsNotFound(err) {
			return err
		}
	}
	return nil
}

func without(list, gone []string) []string {
	return slices.DeleteFunc(slices.Clone(list), func(s string) bool { return slices.Contains(gone, s) })
}
