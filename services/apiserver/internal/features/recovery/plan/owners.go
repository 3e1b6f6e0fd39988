package plan

import (
	"bytes"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// ownersPatch returns the patch that replaces an object's managed fields. It must be a separate operation,
// because a write always gives the fields that it changes to its own manager. The next server-side apply of
// Helm or kubectl would then conflict with the undo.
func ownersPatch(entries []metav1.ManagedFieldsEntry) []Patch {
	if len(entries) == 0 {
		return nil
	}
	patch := &Object{}
	patch.SetManagedFields(entries)
	return []Patch{{Body: patch.Object}}
}

// revertOwners returns live's managed fields without the transfers of ownership between before and after.
func revertOwners(before, after, live *Object) (out []metav1.ManagedFieldsEntry) {
	was, became, is := before.GetManagedFields(), after.GetManagedFields(), live.GetManagedFields()
	for _, e := range slices.Concat(is, was) {
		if slices.ContainsFunc(out, sameOwner(e)) {
			continue
		}
		former, changed := fieldsOf(was, e), fieldsOf(became, e)
		fields := fieldsOf(is, e).Difference(changed.Difference(former)).Union(former.Difference(changed))
		if encoded, err := fields.ToJSON(); err == nil && !fields.Empty() {
			e.FieldsV1 = metav1.NewFieldsV1(string(encoded))
			out = append(out, e)
		}
	}
	return out
}

func sameOwner(a metav1.ManagedFieldsEntry) func(metav1.ManagedFieldsEntry) bool {
	return func(b metav1.ManagedFieldsEntry) bool {
		return a.Manager == b.Manager && a.Operation == b.Operation && a.Subresource == b.Subresource
	}
}

func fieldsOf(entries []metav1.ManagedFieldsEntry, owner metav1.ManagedFieldsEntry) *fieldpath.Set {
	all := fieldpath.NewSet()
	for _, e := range entries {
		fields := fieldpath.NewSet()
		if sameOwner(owner)(e) && e.FieldsV1 != nil && fields.FromJSON(bytes.NewReader(e.FieldsV1.GetRawBytes())) == nil {
			all = all.Union(fields)
		}
	}
	return all
}
