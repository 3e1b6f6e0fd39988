package conversion

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apivalidation "k8s.io/apimachinery/pkg/api/validation"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	metav1validation "k8s.io/apimachinery/pkg/apis/meta/v1/validation"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// batch holds the objects of one webhook call.
type batch struct {
	to      schema.GroupVersion
	pending []*unstructured.Unstructured // the objects that are in another version
	isList  bool                         // Kubernetes has different messages for lists and for single objects.
}

func newBatch(def *apiextensionsv1.CustomResourceDefinition, objects []unstructured.Unstructured, to schema.GroupVersion) (batch, error) {
	defined := func(gv schema.GroupVersion) bool {
		return gv.Group == def.Spec.Group &&
			slices.ContainsFunc(def.Spec.Versions, func(v apiextensionsv1.CustomResourceDefinitionVersion) bool { return v.Name == gv.Version })
	}
	b := batch{to: to, isList: len(objects) > 1}
	if !defined(to) {
		return b, fmt.Errorf("request to convert CR to an invalid group/version: %s", to)
	}
	for i := range objects {
		switch from := objects[i].GroupVersionKind().GroupVersion(); {
		case from == to:
		case defined(from) && !b.isList && len(objects[i].Object) == 2: // only apiVersion and kind, so nothing to convert
			objects[i].Object = map[string]any{"apiVersion": to.String(), "kind": objects[i].GetKind()}
		case defined(from):
			b.pending = append(b.pending, &objects[i])
		case b.isList:
			return b, fmt.Errorf("request to convert CR list failed, list index %d has invalid group/version: %s", i, from)
		default:
			return b, fmt.Errorf("request to convert CR from an invalid group/version: %s", from)
		}
	}
	return b, nil
}

// errorf wraps no error, so that a webhook's HTTP status does not become the API server's.
func (b batch) errorf(format string, args ...any) error {
	kind := b.pending[0].GroupVersionKind()
	if b.isList {
		kind = b.to.WithKind(kind.Kind + "List")
	}
	return fmt.Errorf("conversion webhook for %v %s", kind, fmt.Sprintf(format, args...))
}

// replace validates the webhook's objects, and stores them in place of the pending objects.
func (b batch) replace(converted []runtime.RawExtension) error {
	if len(converted) != len(b.pending) {
		return b.errorf("returned %d objects, expected %d", len(converted), len(b.pending))
	}
	for i, sent := range b.pending {
		invalid := func(ofSingle, inList string, err error) error {
			if b.isList {
				return b.errorf("returned invalid %s at index %d: %v", inList, i, err)
			}
			return b.errorf("returned invalid %s: %v", ofSingle, err)
		}
		got, err := decode(converted[i].Raw, b.to.WithKind(sent.GetKind()))
		if err != nil {
			return invalid("object at index 0", "converted object", err)
		}
		if err := cmp.Or(same("name", sent.GetName(), got.GetName()), same("namespace", sent.GetNamespace(), got.GetNamespace()),
			same("UID", string(sent.GetUID()), string(got.GetUID()))); err != nil {
			return invalid("object", "converted object", err)
		}
		if got.Object["metadata"], err = mergeMetadata(sent, got); err != nil {
			return invalid("metadata", "metadata in object", err)
		}
		sent.Object = got.Object
	}
	return nil
}

func decode(raw []byte, want schema.GroupVersionKind) (*unstructured.Unstructured, error) {
	obj := new(unstructured.Unstructured)
	err := obj.UnmarshalJSON(raw)
	switch got := obj.GroupVersionKind(); {
	case err != nil:
		return nil, err
	case got.GroupVersion() != want.GroupVersion():
		return nil, fmt.Errorf("invalid groupVersion (expected %v, received %v)", want.GroupVersion(), got.GroupVersion())
	case got.Kind != want.Kind:
		return nil, fmt.Errorf("invalid kind (expected %v, received %v)", want.Kind, got.Kind)
	}
	return obj, nil
}

func same(what, sent, got string) error {
	if sent != got {
		return fmt.Errorf("must have the same %s: %s != %s", what, sent, got)
	}
	return nil
}

// mergeMetadata returns the metadata that was sent, with the webhook's labels and annotations. A webhook cannot
// change any other metadata.
func mergeMetadata(sent, got *unstructured.Unstructured) (map[string]any, error) {
	returned, ok := got.Object["metadata"].(map[string]any)
	if !ok {
		return nil, errors.New("missing metadata in converted object")
	}
	merged := map[string]any{}
	if original, ok := sent.Object["metadata"].(map[string]any); ok {
		maps.Copy(merged, original)
	}
	if err := cmp.Or(copyStrings(merged, returned, "labels"), copyStrings(merged, returned, "annotations")); err != nil {
		return nil, err
	}
	// Unchanged values are not validated: if they are invalid, that is the client's error.
	var errs field.ErrorList
	if labels := got.GetLabels(); !maps.Equal(labels, sent.GetLabels()) {
		errs = metav1validation.ValidateLabels(labels, field.NewPath("metadata", "labels"))
	}
	if annotations := got.GetAnnotations(); !maps.Equal(annotations, sent.GetAnnotations()) {
		errs = append(errs, apivalidation.ValidateAnnotations(annotations, field.NewPath("metadata", "annotation"))...)
	}
	return merged, errs.ToAggregate()
}

// copyStrings copies a field of the metadata that must be a map of strings, or absent.
func copyStrings(to, from map[string]any, name string) error {
	switch values := from[name].(type) {
	case nil:
		delete(to, name)
	case map[string]any:
		for key, value := range values {
			if _, ok := value.(string); !ok {
				return fmt.Errorf("metadata.%s[%s] must be a string, but is %T in converted object", name, key, value)
			}
		}
		to[name] = values
	default:
		return fmt.Errorf("invalid metadata.%s of type %T in converted object", name, values)
	}
	return nil
}
