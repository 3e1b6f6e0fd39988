//go:build long

package differential_test

import (
	"maps"
	"slices"
	"strings"
)

// schemas are Kubernetes' OpenAPI schemas of one group version, by name.
type schemas object

// unsetFields returns mutations that set each field of a kind that the seed lacks. With status, these
// are the fields of the status, and otherwise all others.
func (p *pair) unsetFields(seed object, status bool) []mutation {
	all := schemas(members(p.clusters[0].get("/openapi/v3"+groupPath(text(seed, "apiVersion"))).body, "components", "schemas"))
	for _, schema := range all {
		for _, gvk := range list(schema, "x-kubernetes-group-version-kind") {
			if at(gvk, "kind") != seed["kind"] || strings.TrimPrefix(text(gvk, "group")+"/"+text(gvk, "version"), "/") != seed["apiVersion"] {
				continue
			}
			if status {
				return all.unset(object{}, at(schema, "properties", "status"), []any{"status"}, seed["kind"])
			}
			return all.unset(seed, schema, nil, seed["kind"])
		}
	}
	p.t.Fatalf("no schema for %s", title(seed))
	return nil
}

// resolve follows a reference, and returns the name of the type that it refers to.
func (s schemas) resolve(schema any) (string, any) {
	ref := text(schema, "$ref")
	if all := list(schema, "allOf"); len(all) > 0 {
		ref = text(all[0], "$ref")
	}
	if ref == "" {
		return "", schema
	}
	return ref[strings.LastIndex(ref, ".")+1:], s[ref[strings.LastIndex(ref, "/")+1:]]
}

func (s schemas) unset(v, schema any, path []any, kind any) []mutation {
	name, schema := s.resolve(schema)
	if items := list(v); len(items) > 0 {
		return s.unset(items[0], at(schema, "items"), below(path, 0), kind)
	}
	// Pods represent the pod templates of other kinds, and ConfigMaps their metadata.
	if members(v) == nil || (name == "PodSpec" && kind != "Pod") || (name == "ObjectMeta" && kind != "ConfigMap") {
		return nil
	}
	var all []mutation
	properties := members(schema, "properties")
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		if value := at(v, key); value != nil {
			all = append(all, s.unset(value, properties[key], below(path, key), kind)...)
		} else if len(path) > 0 || key != "status" {
			for _, value := range s.samples(properties[key], name != "JSONSchemaProps") {
				all = append(all, mutation{below(path, key), value})
			}
		}
	}
	return all
}

var scalarSamples = map[string][]any{
	"string": {"a", "Not valid!", ""}, "integer": {1, -1}, "number": {1}, "boolean": {true, false},
	"Quantity": {"1", "-1"}, "IntOrString": {1, "a", -1}, "Time": {"2026-01-01T00:00:00Z"}, "MicroTime": {"2026-01-01T00:00:00.000000Z"},
}

// samples returns values of a type, a plausible one first. With vary, objects also come with each of their fields set.
func (s schemas) samples(schema any, vary bool) []any {
	name, schema := s.resolve(schema)
	var values []any
	switch properties := members(schema, "properties"); {
	case scalarSamples[name] != nil:
		return scalarSamples[name]
	case at(schema, "enum") != nil:
		return append(slices.Clip(list(schema, "enum")), "other")
	case scalarSamples[text(schema, "type")] != nil:
		return scalarSamples[text(schema, "type")]
	case at(schema, "items") != nil:
		for _, item := range s.samples(at(schema, "items"), vary) {
			values = append(values, []any{item})
		}
	case members(schema, "additionalProperties") != nil:
		for _, value := range s.samples(at(schema, "additionalProperties"), false) {
			values = append(values, object{"cpu": value})
		}
	default:
		minimal := object{}
		for _, key := range list(schema, "required") {
			minimal[key.(string)] = s.samples(properties[key.(string)], false)[0]
		}
		values = []any{minimal}
		if len(minimal) > 0 {
			values = append(values, object{})
		}
		if !vary {
			break
		}
		for _, key := range slices.Sorted(maps.Keys(properties)) {
			for _, value := range s.samples(properties[key], false) {
				values = append(values, mutation{[]any{key}, value}.apply(minimal))
			}
		}
	}
	return values
}
