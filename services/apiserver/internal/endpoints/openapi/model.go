// Package openapi builds and serves the OpenAPI v2 and v3 documents. Schemas come from the Go types' JSON
// tags, patch tags and documentation, and from the source markers that markergen extracts.
package openapi

import (
	"encoding/json"
	"reflect"
	"slices"
	"strings"

	"k8s.io/kube-openapi/pkg/validation/spec"
)

const definitionPrefix = "#/definitions/"

// The interfaces through which a type describes itself.
type (
	named     interface{ OpenAPIModelName() string }
	primitive interface {
		OpenAPISchemaType() []string
		OpenAPISchemaFormat() string
	}
	documented interface{ SwaggerDoc() map[string]string }
)

// models has the definitions of Go types and of the types of their fields.
type models struct {
	definitions spec.Definitions
	types       map[string]reflect.Type
	markers     markers
	// isV2 is set for an OpenAPI v2 document.
	isV2 bool
}

func newModels() *models {
	return &models{definitions: spec.Definitions{}, types: map[string]reflect.Type{}, markers: markers{}}
}

// reference returns a schema that refers to the type's definition, which it adds.
func (m *models) reference(t reflect.Type) (*spec.Schema, bool) {
	name, ok := modelName(t)
	if !ok {
		return nil, false
	}
	if _, known := m.definitions[name]; !known {
		m.definitions[name] = spec.Schema{} // Types may refer to themselves.
		m.definitions[name] = m.define(t)
		m.types[name] = t
	}
	return spec.RefSchema(definitionPrefix + name), true
}

func modelName(t reflect.Type) (string, bool) {
	if t.Kind() == reflect.Pointer {
		return "", false
	}
	n, ok := reflect.Zero(t).Interface().(named)
	if !ok {
		return "", false
	}
	return n.OpenAPIModelName(), true
}

func (m *models) define(t reflect.Type) spec.Schema {
	docs, marked := m.docs(t)
	if p, ok := reflect.Zero(t).Interface().(primitive); ok {
		return spec.Schema{Type: p.OpenAPISchemaType(), Format: p.OpenAPISchemaFormat(), Description: docs[""]}
	}
	if t.Kind() != reflect.Struct {
		out := m.schema(t)
		out.Description = docs[""]
		return *out
	}
	out := spec.Schema{Type: spec.StringOrArray{"object"}, Description: docs[""]}
	m.addFields(&out, t, docs, marked)
	mark(&out, marked.words)
	if slices.Contains(marked.words, "union") {
		out.AddExtension("x-kubernetes-unions", []any{union(t, marked)})
	}
	return out
}

// docs returns the descriptions of a type and its fields, and its markers.
func (m *models) docs(t reflect.Type) (map[string]string, *typeMarkers) {
	marked := m.markers.of(t)
	if d, ok := reflect.Zero(t).Interface().(documented); ok {
		return d.SwaggerDoc(), marked
	}
	return marked.docs, marked
}

func (m *models) addFields(out *spec.Schema, t reflect.Type, docs map[string]string, marked *typeMarkers) {
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "-" || !f.IsExported() {
			continue
		}
		if name == "" {
			if f.Anonymous || strings.Contains(options, "inline") {
				m.addEmbedded(out, f.Type)
			}
			continue
		}
		omitted := strings.Contains(options, "omitempty")
		words := marked.fields[name]
		if out.Properties == nil {
			out.Properties = map[string]spec.Schema{}
		}
		out.Properties[name] = m.property(f, docs[name], words, omitted)
		if !slices.Contains(words, "optional") && (!omitted || slices.Contains(words, "required")) {
			out.Required = append(out.Required, name)
		}
	}
}

func (m *models) property(f reflect.StructField, doc string, words []string, omitted bool) spec.Schema {
	property := m.schema(f.Type)
	_, text := m.markers.of(indirect(f.Type)).enum()
	property.Description = strings.TrimSpace(doc + text)
	for _, tag := range []string{"patchStrategy", "patchMergeKey"} {
		if value := f.Tag.Get(tag); value != "" {
			property.AddExtension(extensionOf[tag], value)
		}
	}
	property.Default = zeroOf(f.Type, omitted)
	mark(property, words)
	return *property
}

func (m *models) addEmbedded(out *spec.Schema, t reflect.Type) {
	t = indirect(t)
	docs, marked := m.docs(t)
	m.addFields(out, t, docs, marked)
}

func indirect(t reflect.Type) reflect.Type {
	if t.Kind() == reflect.Pointer {
		return t.Elem()
	}
	return t
}

var unmarshaler = reflect.TypeFor[json.Unmarshaler]()

// zeroOf returns the default of a field that always has a value: {} for a struct, and the zero value for a
// scalar without omitempty. It returns nil for other fields.
func zeroOf(t reflect.Type, omitted bool) any {
	if reflect.PointerTo(t).Implements(unmarshaler) {
		return nil // Its decoder decides what null means.
	}
	switch t.Kind() {
	case reflect.Struct:
		if t.NumField() == 1 && t.Field(0).Anonymous {
			return zeroOf(t.Field(0).Type, omitted)
		}
		return map[string]any{}
	case reflect.Pointer, reflect.Map, reflect.Slice, reflect.Array, reflect.Interface:
		return nil
	case reflect.String:
		if omitted {
			return nil
		}
		return ""
	case reflect.Bool:
		if omitted {
			return nil
		}
		return false
	}
	if omitted {
		return nil
	}
	return 0
}

// union describes a struct in which a discriminator names the one field that is set.
func union(t reflect.Type, marked *typeMarkers) map[string]any {
	fields := map[string]any{}
	out := map[string]any{"fields-to-discriminateBy": fields}
	for field := range t.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		if slices.Contains(marked.fields[name], "unionDiscriminator") {
			out["discriminator"] = name
			continue
		}
		fields[name] = field.Name
	}
	return out
}
