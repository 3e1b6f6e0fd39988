package typecheck

import (
	"fmt"
	"maps"
	"strings"

	"k8s.io/apiserver/pkg/cel"
	"k8s.io/apiserver/pkg/cel/common"
	celopenapi "k8s.io/apiserver/pkg/cel/openapi"
	"k8s.io/kube-openapi/pkg/validation/spec"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/openapi"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// schemas are the schemas that a kind refers to, by name.
type schemas map[string]*spec.Schema

// typeOf converts a kind's schema to a named CEL type. A nil result means a dynamic type.
func typeOf(k *registry.Kind, name string) (*cel.DeclType, error) {
	all, model := schemas(openapi.Definitions([]*registry.Kind{k})), ""
	if k.Schema != nil {
		model, _ = k.Schema(false)
	} else if named, ok := k.New().(interface{ OpenAPIModelName() string }); ok {
		model = named.OpenAPIModelName()
	}
	root, ok := all[model]
	if !ok {
		return nil, fmt.Errorf("%s has no schema", k.GVK)
	}
	t := common.SchemaDeclType(&celopenapi.Schema{Schema: all.resolve(root, map[string]bool{model: true})}, true)
	if t == nil {
		return nil, nil
	}
	return t.MaybeAssignTypeName(name), nil
}

// resolve inlines a schema's references. A recursive reference, as in the schema of CRDs, becomes an untyped
// object.
func (all schemas) resolve(s *spec.Schema, within map[string]bool) *spec.Schema {
	if name := referred(s); name != "" {
		if within[name] || all[name] == nil {
			return &spec.Schema{Type: spec.StringOrArray{"object"}}
		}
		within[name] = true
		defer delete(within, name)
		s = all[name]
	}
	out := *s
	out.Properties = maps.Clone(s.Properties)
	for name, property := range out.Properties {
		out.Properties[name] = *all.resolve(&property, within)
	}
	if more := s.AdditionalProperties; more != nil && more.Schema != nil {
		out.AdditionalProperties = &spec.SchemaOrBool{Allows: more.Allows, Schema: all.resolve(more.Schema, within)}
	}
	if s.Items != nil && s.Items.Schema != nil {
		out.Items = &spec.SchemaOrArray{Schema: all.resolve(s.Items.Schema, within)}
	}
	return &out
}

// referred returns the name that a schema refers to, directly or through allOf.
func referred(s *spec.Schema) string {
	if s.Ref.GetURL() != nil {
		ref := s.Ref.String()
		return ref[strings.LastIndex(ref, "/")+1:]
	}
	for i := range s.AllOf {
		if name := referred(&s.AllOf[i]); name != "" {
			return name
		}
	}
	return ""
}
