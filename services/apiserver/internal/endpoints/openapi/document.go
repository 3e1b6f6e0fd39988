package openapi

import (
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/kube-openapi/pkg/openapiconv"
	"k8s.io/kube-openapi/pkg/spec3"
	"k8s.io/kube-openapi/pkg/validation/spec"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// document describes the kinds. versions are all served group versions.
func document(kinds []*registry.Kind, m *models, versions []schema.GroupVersion, version string) *spec.Swagger {
	paths := map[string]spec.PathItem{}
	shared := m.shared(versions)
	for _, k := range kinds {
		o := operation{kind: k, gvk: k.GVK, shared: shared}
		o.object, o.list = m.objects(k)
		o.addPaths(paths)
		for i := range k.Subresources {
			sub, of := &k.Subresources[i], o
			if sub.NewObject != nil {
				of.gvk, of.object = sub.GVK, m.kind(reflect.TypeOf(sub.NewObject()).Elem(), sub.GVK)
			}
			of.addSubresource(paths, sub)
		}
	}
	return &spec.Swagger{
		Swagger:     "2.0",
		Info:        &spec.Info{Title: "Kubernetes", Version: version},
		Paths:       &spec.Paths{Paths: paths},
		Definitions: m.definitions}
}

// membersOf returns the kinds of a group version.
func membersOf(kinds []*registry.Kind, gv schema.GroupVersion) []*registry.Kind {
	return slices.DeleteFunc(slices.Clone(kinds), func(k *registry.Kind) bool { return k.GVK.GroupVersion() != gv })
}

// groupVersions returns the kinds' group versions, sorted.
func groupVersions(kinds []*registry.Kind) []schema.GroupVersion {
	var out []schema.GroupVersion
	for _, k := range kinds {
		if gv := k.GVK.GroupVersion(); !slices.Contains(out, gv) {
			out = append(out, gv)
		}
	}
	slices.SortFunc(out, func(a, b schema.GroupVersion) int { return strings.Compare(a.String(), b.String()) })
	return out
}

// shared adds the definitions that all group versions share.
func (m *models) shared(versions []schema.GroupVersion) *shared {
	core := schema.GroupVersion{Version: "v1"}
	if !slices.Contains(versions, core) {
		versions = append([]schema.GroupVersion{core}, versions...)
	}
	out := &shared{
		status: m.kind(reflect.TypeFor[metav1.Status](), core.WithKind("Status")),
	}
	out.patch, _ = m.reference(reflect.TypeFor[metav1.Patch]())
	for _, gv := range versions {
		out.deleteOptions = m.kind(reflect.TypeFor[metav1.DeleteOptions](), gv.WithKind("DeleteOptions"))
		m.kind(reflect.TypeFor[metav1.WatchEvent](), gv.WithKind("WatchEvent"))
	}
	return out
}

// kind adds a definition with its group-version-kind extension. A type may have several.
func (m *models) kind(t reflect.Type, gvk schema.GroupVersionKind) *spec.Schema {
	ref, ok := m.reference(t)
	if !ok {
		return &spec.Schema{Type: spec.StringOrArray{"object"}}
	}
	name, _ := modelName(t)
	def := m.definitions[name]
	known, _ := def.Extensions[gvkExtension].([]any)
	if value := gvkValue(gvk); !slices.ContainsFunc(known, func(v any) bool { return reflect.DeepEqual(v, value) }) {
		def.AddExtension(gvkExtension, append(known, value))
		m.definitions[name] = def
	}
	return ref
}

// oneOf is a type with several forms, which only OpenAPI v3 can express.
type oneOf interface{ OpenAPIV3OneOfTypes() []string }

// DocumentV3 returns the OpenAPI v3 document of one group version.
func DocumentV3(kinds []*registry.Kind, gv schema.GroupVersion, version string) *spec3.OpenAPI {
	m := newModels()
	doc := openapiconv.ConvertV2ToV3(document(membersOf(kinds, gv), m, groupVersions(kinds), version))
	m.addForms(doc.Components.Schemas)
	for _, path := range doc.Paths.Paths {
		for _, op := range []*spec3.Operation{path.Post, path.Put, path.Patch} {
			if op != nil && op.RequestBody != nil {
				op.RequestBody.Required = true
			}
		}
	}
	return doc
}

// addForms adds oneOf to the types that have several forms.
func (m *models) addForms(schemas map[string]*spec.Schema) {
	for name, def := range schemas {
		if m.types[name] == nil {
			continue // No Go type describes it.
		}
		t, ok := reflect.Zero(m.types[name]).Interface().(oneOf)
		if !ok {
			continue
		}
		def.Type, def.OneOf = nil, nil
		for _, form := range t.OpenAPIV3OneOfTypes() {
			def.OneOf = append(def.OneOf, spec.Schema{Type: spec.StringOrArray{form}})
		}
	}
}

// Definitions returns the kinds' OpenAPI v3 schemas, which server-side apply uses.
func Definitions(kinds []*registry.Kind) map[string]*spec.Schema {
	m := newModels()
	for _, k := range kinds {
		m.objects(k)
		for _, sub := range k.Subresources {
			if sub.NewObject != nil {
				m.kind(reflect.TypeOf(sub.NewObject()).Elem(), sub.GVK)
			}
		}
	}
	out := openapiconv.ConvertComponents(nil, m.definitions, nil, nil).Schemas
	m.addForms(out)
	return out
}
