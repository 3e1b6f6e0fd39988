// Package drift finds the fields that other clients have added to an object. Server-side apply keeps them, so they are
// in no diff.
package drift

import (
	"bytes"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
	"sigs.k8s.io/structured-merge-diff/v6/value"

	"github.com/musterhq/muster/internal/model/objectdiff"
)

// Managers returns the field managers that have changed an object, apart from its status and from Muster's components.
func Managers(o metav1.Object) (names []string) {
	for _, entry := range o.GetManagedFields() {
		if isForeign(entry) && !slices.Contains(names, entry.Manager) {
			names = append(names, entry.Manager)
		}
	}
	return names
}

// components are the prefixes of the managers that act for the project or for the cluster.
var components = []string{"muster-compose", "muster-controller", "muster-scheduler", "muster-agent", "muster-apiserver"}

func isForeign(entry metav1.ManagedFieldsEntry) bool {
	isComponent := slices.ContainsFunc(components, func(prefix string) bool { return strings.HasPrefix(entry.Manager, prefix) })
	return !isComponent && entry.Subresource != "status"
}

// restartedAt has had its effect, and configures nothing.
var restartedAt = fieldpath.MakePathOrDie("spec", "template", "metadata", "annotations", "kubectl.kubernetes.io/restartedAt")

// Without returns a copy of an object without the fields that only its Managers own.
func Without(o *unstructured.Unstructured) objectdiff.Object {
	own := fieldpath.NewSet(restartedAt)
	foreign := fieldpath.NewSet()
	for _, entry := range o.GetManagedFields() {
		fields := fieldpath.NewSet()
		if entry.FieldsV1 == nil || fields.FromJSON(bytes.NewReader(entry.FieldsV1.GetRawBytes())) != nil {
			continue
		}
		if isForeign(entry) {
			foreign = foreign.Union(fields)
		} else {
			own = own.Union(fields)
		}
	}
	return strip(o.Object, foreign, own).(objectdiff.Object)
}

// strip copies a JSON value without the foreign fields. The sets are relative to the value.
func strip(v any, foreign, own *fieldpath.Set) any {
	removes := func(e fieldpath.PathElement) bool {
		return foreign.Members.Has(e) && !own.Members.Has(e) && own.WithPrefix(e).Empty()
	}
	switch v := v.(type) {
	case map[string]any:
		kept := map[string]any{}
		for name, field := range v {
			if e := (fieldpath.PathElement{FieldName: &name}); !removes(e) {
				kept[name] = strip(field, foreign.WithPrefix(e), own.WithPrefix(e))
			}
		}
		return kept
	case []any:
		kept := []any{}
		for i, item := range v {
			if e := elementOf(foreign, i, item); !removes(e) {
				kept = append(kept, strip(item, foreign.WithPrefix(e), own.WithPrefix(e)))
			}
		}
		return kept
	}
	return v
}

// elementOf returns the element by which a set refers to an item of a list, or else the item's index.
func elementOf(set *fieldpath.Set, index int, item any) fieldpath.PathElement {
	found := fieldpath.PathElement{Index: &index}
	visit := func(e fieldpath.PathElement) {
		if identifies(e, item) {
			found = e
		}
	}
	set.Members.Iterate(visit)
	set.Children.Iterate(visit)
	return found
}

func identifies(e fieldpath.PathElement, item any) bool {
	if e.Value != nil {
		return value.Equals(*e.Value, value.NewValueInterface(item))
	}
	fields, _ := item.(map[string]any)
	differs := func(key value.Field) bool { return !value.Equals(key.Value, value.NewValueInterface(fields[key.Name])) }
	return e.Key != nil && !slices.ContainsFunc(*e.Key, differs)
}
