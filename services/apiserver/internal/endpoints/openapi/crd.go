package openapi

import (
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/kube-openapi/pkg/validation/spec"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// objects returns the schemas of a kind and of its list. Kinds that are not stored have no list.
func (m *models) objects(k *registry.Kind) (object, list *spec.Schema) {
	if k.Schema != nil {
		return m.defined(k)
	}
	object = m.kind(reflect.TypeOf(k.New()).Elem(), k.GVK)
	if slices.Contains(k.Verbs, "list") {
		list = m.kind(reflect.TypeOf(k.NewList()).Elem(), k.ListGVK())
	}
	return object, list
}

// defined adds the definitions of a custom resource, with the standard type and metadata fields.
func (m *models) defined(k *registry.Kind) (object, list *spec.Schema) {
	name, def := k.Schema(m.isV2)
	if def == nil {
		def = &spec.Schema{Type: spec.StringOrArray{"object"}}
		def.AddExtension(gvkExtension, []any{gvkValue(k.GVK)})
	} else {
		m.addType(def, k.GVK)
		metadata := m.schema(reflect.TypeFor[metav1.ObjectMeta]())
		metadata.Description = "Standard object's metadata. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#metadata"
		m.embed(def, metadata)
		def.Properties["metadata"] = *metadata
	}
	m.definitions[name] = *def

	lists := &spec.Schema{
		Description: k.ListGVK().Kind + " is a list of " + k.GVK.Kind, Type: spec.StringOrArray{"object"}, Required: []string{"items"}}
	m.addType(lists, k.ListGVK())
	items := spec.ArrayProperty(spec.RefSchema(definitionPrefix + name))
	items.Description = "List of " + k.Resource + ". More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md"
	metadata := m.schema(reflect.TypeFor[metav1.ListMeta]())
	metadata.Description = "Standard list metadata. More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds"
	lists.Properties["items"], lists.Properties["metadata"] = *items, *metadata
	m.definitions[name+"List"] = *lists
	return spec.RefSchema(definitionPrefix + name), spec.RefSchema(definitionPrefix + name + "List")
}

// embed adds the standard type and metadata fields to embedded resources.
func (m *models) embed(def, metadata *spec.Schema) {
	if def == nil {
		return
	}
	for name, property := range def.Properties {
		m.embed(&property, metadata)
		def.Properties[name] = property
	}
	if def.Items != nil {
		m.embed(def.Items.Schema, metadata)
	}
	if def.AdditionalProperties != nil {
		m.embed(def.AdditionalProperties.Schema, metadata)
	}
	if whole, _ := def.Extensions.GetBool("x-kubernetes-embedded-resource"); !whole {
		return
	}
	if open, _ := def.Extensions.GetBool("x-kubernetes-preserve-unknown-fields"); open && m.isV2 {
		return // kubectl would reject the other fields as unknown.
	}
	addTypeFields(def)
	def.Properties["metadata"] = *metadata
	for _, name := range []string{"kind", "apiVersion"} {
		if !slices.Contains(def.Required, name) {
			def.Required = append(def.Required, name)
		}
	}
}

// addType adds the apiVersion and kind fields, and the group-version-kind extension.
func (m *models) addType(def *spec.Schema, gvk schema.GroupVersionKind) {
	addTypeFields(def)
	def.AddExtension(gvkExtension, []any{gvkValue(gvk)})
}

func addTypeFields(def *spec.Schema) {
	if def.Properties == nil {
		def.Properties = map[string]spec.Schema{}
	}
	for name, doc := range (metav1.TypeMeta{}).SwaggerDoc() {
		if name != "" {
			def.Properties[name] = *spec.StringProperty().WithDescription(doc)
		}
	}
}
