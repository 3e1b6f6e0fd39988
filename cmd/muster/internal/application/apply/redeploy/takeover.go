package redeploy

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/csaupgrade"

	"github.com/musterhq/muster/sdk"
)

// clientSide is the field manager of kubectl apply without --server-side.
const clientSide = "kubectl-client-side-apply"

// Takeover returns an operation that transfers client-side apply's fields to manager, as kubectl apply
// --server-side does, or nil if there are none. Without it, users who switch tools would conflict with their
// own fields, and fields removed from a manifest would stay.
func Takeover(objects sdk.Metadata, existing sdk.Object, manager string) *sdk.Operation {
	if !slices.ContainsFunc(existing.GetManagedFields(), func(e metav1.ManagedFieldsEntry) bool { return e.Manager == clientSide && e.Subresource == "" }) {
		return nil
	}
	patch, err := csaupgrade.UpgradeManagedFieldsPatch(existing, sets.New(clientSide), manager)
	if err != nil || patch == nil {
		return nil // Conflicts are then reported as usual.
	}
	return new(objects.PatchOp(existing.GetNamespace(), existing.GetName(), types.JSONPatchType, patch))
}
