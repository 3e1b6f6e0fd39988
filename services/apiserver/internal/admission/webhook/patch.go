package webhook

import (
	"encoding/json"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// patch applies a webhook's patch to the request's object, and reports whether the object changed.
func patch(r *admission.Request, as *seen, w *hook, operations codec.JSONPatch) (changed bool, err error) {
	before, ok := as.VersionedObject.Object().(registry.Object)
	if !ok {
		return false, apierrors.NewInternalError(fmt.Errorf("admission webhook %q attempted to modify the object, which is not supported for this operation", w.name))
	}
	after, err := patched(before, operations)
	if err != nil {
		return false, apierrors.NewInternalError(fmt.Errorf("the patch of admission webhook %q cannot be applied: %w", w.name, err))
	}
	if validators.Equal(before, after) {
		return false, nil
	}
	if err := sameObject(r.Operation, before, after); err != nil {
		return false, apierrors.NewInternalError(fmt.Errorf("admission webhook %q attempted to %w", w.name, err))
	}
	return true, r.Replace(as.kind, after)
}

func patched(before registry.Object, operations codec.JSONPatch) (registry.Object, error) {
	document, err := json.Marshal(before)
	if err != nil {
		return nil, err
	}
	if document, err = operations.Apply(document); err != nil {
		return nil, err
	}
	after := registry.Empty(before)
	if err := bounded.CheckJSON(document, after); err != nil {
		return nil, err
	}
	_, err = codec.Ignore.Read(document, after)
	return after, err
}

// sameObject rejects a patch that changes the object's identity. A new object may be renamed.
func sameObject(operation admission.Operation, before, after registry.Object) error {
	switch {
	case before.GetName() != after.GetName() && operation != admission.Create:
		return fmt.Errorf("change the name from %q to %q", before.GetName(), after.GetName())
	case before.GetNamespace() != after.GetNamespace():
		return fmt.Errorf("change the namespace from %q to %q", before.GetNamespace(), after.GetNamespace())
	case before.GetUID() != after.GetUID() && operation != admission.Create:
		return fmt.Errorf("change the UID from %q to %q", before.GetUID(), after.GetUID())
	}
	return nil
}
