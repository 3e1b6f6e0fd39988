package registry

import (
	"cmp"
	"maps"
	"slices"

	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	metavalidation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// ListGVK is the type of a list of the objects.
func (k *Kind) ListGVK() schema.GroupVersionKind {
	return k.GVK.GroupVersion().WithKind(cmp.Or(k.ListKind, k.GVK.Kind+"List"))
}

// KeepServerFields copies the server-managed metadata from old, so that omitting it is not a change.
func KeepServerFields(obj, old Object) {
	obj.SetUID(old.GetUID())
	obj.SetCreationTimestamp(old.GetCreationTimestamp())
	obj.SetDeletionTimestamp(old.GetDeletionTimestamp())
	obj.SetDeletionGracePeriodSeconds(old.GetDeletionGracePeriodSeconds())
	obj.SetGeneration(old.GetGeneration())
	obj.SetGenerateName(cmp.Or(obj.GetGenerateName(), old.GetGenerateName()))
	obj.SetResourceVersion(old.GetResourceVersion()) // An update without one is unconditional.
	obj.SetSelfLink("")
}

// ValidateMeta checks the metadata of a new object: name, namespace, labels,
// annotations, owner references and finalizers.
func (k *Kind) ValidateMeta(obj Object) field.ErrorList { return k.validateMeta(obj, nil) }

// validateMeta is ValidateMeta for an object that replaces old, which may be nil.
func (k *Kind) validateMeta(obj, old metav1.Object) field.ErrorList {
	if errs := validateMetaCounts(obj, old, nil); len(errs) > 0 {
		return errs
	}
	return apivalidation.ValidateObjectMetaAccessor(obj, k.Namespaced, k.nameFunc(), field.NewPath("metadata"))
}

// ValidateMetaUpdate runs ValidateMeta on an updated object, and checks the immutable fields (name,
// namespace, uid, creation time). It skips metadata that equals old, which is already valid: most updates
// leave metadata unchanged, and validating it is a large part of their cost.
func (k *Kind) ValidateMetaUpdate(obj, old Object) field.ErrorList {
	switch {
	case !immutableMetaUnchanged(obj, old):
		return append(k.validateMeta(obj, old), apivalidation.ValidateObjectMetaAccessorUpdate(obj, old, field.NewPath("metadata"))...)
	case !mutableMetaUnchanged(obj, old):
		return k.validateMeta(obj, old)
	}
	return nil
}

// maxMetaEntries bounds each map and list of the metadata. Several caches keep the decoded metadata of every object of
// every kind, controllers copy it, and the garbage collector looks up each owner.
const maxMetaEntries = 4096

// validateMetaCounts checks the metadata below parent against maxMetaEntries. It accepts as many entries as old, which may be nil, has.
func validateMetaCounts(obj, old metav1.Object, parent *field.Path) (errs field.ErrorList) {
	counts := func(m metav1.Object) [4]int {
		if m == nil {
			return [4]int{}
		}
		return [4]int{len(m.GetLabels()), len(m.GetAnnotations()), len(m.GetFinalizers()), len(m.GetOwnerReferences())}
	}
	now, before := counts(obj), counts(old)
	for i, name := range [4]string{"labels", "annotations", "finalizers", "ownerReferences"} {
		if now[i] > max(maxMetaEntries, before[i]) {
			// Without the actual count, the error of a ratcheted template stays the same while the template shrinks.
			errs = append(errs, field.TooMany(parent.Child("metadata", name), -1, maxMetaEntries))
		}
	}
	return errs
}

func (k *Kind) nameFunc() apivalidation.ValidateNameFunc {
	if k.ValidateName != nil {
		return k.ValidateName
	}
	return apivalidation.NameIsDNSSubdomain
}

// immutableMetaUnchanged reports whether an update keeps all immutable metadata.
func immutableMetaUnchanged(obj, old Object) bool {
	created, before := obj.GetCreationTimestamp(), old.GetCreationTimestamp()
	return old.GetDeletionTimestamp() == nil && obj.GetDeletionTimestamp() == nil &&
		old.GetDeletionGracePeriodSeconds() == nil && obj.GetDeletionGracePeriodSeconds() == nil &&
		obj.GetResourceVersion() != "" && obj.GetGeneration() >= 0 && obj.GetGeneration() >= old.GetGeneration() &&
		obj.GetName() == old.GetName() && obj.GetNamespace() == old.GetNamespace() &&
		obj.GetUID() == old.GetUID() && created.Equal(&before)
}

// mutableMetaUnchanged reports whether an update keeps all mutable metadata.
func mutableMetaUnchanged(obj, old Object) bool {
	owners, before := obj.GetOwnerReferences(), old.GetOwnerReferences()
	return maps.Equal(obj.GetLabels(), old.GetLabels()) && maps.Equal(obj.GetAnnotations(), old.GetAnnotations()) &&
		slices.Equal(obj.GetFinalizers(), old.GetFinalizers()) && obj.GetGenerateName() == old.GetGenerateName() &&
		((len(owners) == 0 && len(before) == 0) || validators.Equal(owners, before)) &&
		len(metavalidation.ValidateManagedFields(obj.GetManagedFields(), nil)) == 0
}
