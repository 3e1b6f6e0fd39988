package customresource

import (
	"context"
	"fmt"
	"reflect"
	"slices"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	structural "k8s.io/apiextensions-apiserver/pkg/apiserver/schema"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Convert converts objects to another version. It may block until ctx is done, and does not modify its
// arguments.
type Convert func(ctx context.Context, list *unstructured.UnstructuredList, to schema.GroupVersion) (*unstructured.UnstructuredList, error)

// Converter returns the Convert function for a CRD with a conversion webhook. def has no schemas, and may be kept.
type Converter func(def *apiextensionsv1.CustomResourceDefinition) Convert

// usesWebhook reports whether a webhook converts a CRD's objects. A CRD with one version needs no conversion.
func usesWebhook(def *apiextensionsv1.CustomResourceDefinition) bool {
	c := def.Spec.Conversion
	return c != nil && c.Strategy == apiextensionsv1.WebhookConverter && len(def.Spec.Versions) > 1
}

// withoutSchemas returns a shallow copy of a CRD that does not keep its decoded schemas in memory.
func withoutSchemas(def *apiextensionsv1.CustomResourceDefinition) *apiextensionsv1.CustomResourceDefinition {
	short := *def
	short.Spec.Versions = slices.Clone(def.Spec.Versions)
	for i := range short.Spec.Versions {
		short.Spec.Versions[i].Schema = nil
	}
	return &short
}

// schemasDiffer reports whether a CRD's versions have different schemas. If so, an object must be validated
// in the client's version, because another version may lack some of its fields.
func schemasDiffer(def *apiextensionsv1.CustomResourceDefinition) bool {
	return slices.ContainsFunc(def.Spec.Versions, func(v apiextensionsv1.CustomResourceDefinitionVersion) bool {
		return !reflect.DeepEqual(v.Schema, def.Spec.Versions[0].Schema)
	})
}

// rename implements the None conversion strategy. Fields that the target version lacks are pruned when the
// result is read.
func rename(_ context.Context, list *unstructured.UnstructuredList, to schema.GroupVersion) (*unstructured.UnstructuredList, error) {
	list = list.DeepCopy()
	for i := range list.Items {
		list.Items[i].SetAPIVersion(to.String())
	}
	return list, nil
}

// setConversion sets Conversion on all versions of a CRD.
func setConversion(all []*registry.Kind, stored *registry.Kind, by Convert, local bool) {
	c := &registry.Conversion{Stored: stored, Local: local, Of: func(value []byte) *registry.Kind { return versionOf(all, stored, value) }}
	c.Convert = func(ctx context.Context, to *registry.Kind, objects []registry.Object) ([]registry.Object, error) {
		return convert(ctx, by, to, objects)
	}
	for _, k := range all {
		k.Conversion = c
	}
}

// versionOf returns the version of a stored object.
func versionOf(all []*registry.Kind, stored *registry.Kind, value []byte) *registry.Kind {
	name, err := part(value, versionField)
	if err != nil || len(name) == 0 {
		return stored
	}
	for _, k := range all {
		if k.GVK.Version == string(name) {
			return k
		}
	}
	return removedVersion(stored, string(name))
}

// removedVersion returns a kind for a version that was removed from the CRD. Its objects are not pruned, and
// the converter rejects them.
func removedVersion(stored *registry.Kind, name string) *registry.Kind {
	k := *stored
	k.GVK.Version = name
	v := &version{gvk: k.GVK, preserves: true, schema: func() *structural.Structural {
		return &structural.Structural{XPreserveUnknownFields: true}
	}}
	v.defaults = func() *structural.Structural { return nil }
	k.New = v.newObject
	return &k
}

func convert(ctx context.Context, by Convert, to *registry.Kind, objects []registry.Object) ([]registry.Object, error) {
	list := &unstructured.UnstructuredList{Items: make([]unstructured.Unstructured, len(objects))}
	for i, obj := range objects {
		content, err := obj.(*Object).Content()
		if err != nil {
			return nil, err
		}
		list.Items[i].Object = content
	}
	list, err := by(ctx, list, to.GVK.GroupVersion())
	if err != nil {
		return nil, err
	}
	out := make([]registry.Object, len(list.Items))
	for i := range list.Items {
		obj := to.New().(*Object)
		if obj.pruned, err = obj.SetContent(list.Items[i].Object, true); err != nil {
			return nil, fmt.Errorf("decode the conversion webhook's response for %s at index %d: %w", to.GVK, i, err)
		}
		obj.version.pruneAndDefault(obj.Fields)
		out[i] = obj
	}
	return out, nil
}
