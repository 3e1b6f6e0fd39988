package customresource

import (
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/util/json"
)

// NormalizeSchema gives a schema the form that it has after a round trip through JSON, in which Kubernetes stores CRDs.
// Protobuf can express more, such as additionalProperties that have a schema but are not allowed. Keywords that are
// invalid in a CRD are skipped. s may be nil.
func NormalizeSchema(s *apiextensionsv1.JSONSchemaProps) {
	if s == nil {
		return
	}
	s.Default, s.Example = normalizeValue(s.Default), normalizeValue(s.Example)
	for i := range s.Enum {
		normalizeValue(&s.Enum[i])
	}
	if more := s.AdditionalProperties; more != nil && more.Schema != nil {
		more.Allows = true
		NormalizeSchema(more.Schema)
	}
	if s.Items != nil && s.Items.Schema == nil && len(s.Items.JSONSchemas) == 0 {
		s.Items = nil
	}
	if s.Items != nil {
		NormalizeSchema(s.Items.Schema)
	}
	for name, property := range s.Properties {
		NormalizeSchema(&property)
		s.Properties[name] = property
	}
	for _, list := range [][]apiextensionsv1.JSONSchemaProps{s.AllOf, s.AnyOf, s.OneOf} {
		for i := range list {
			NormalizeSchema(&list[i])
		}
	}
	NormalizeSchema(s.Not)
}

// normalizeValue removes a value's whitespace and sorts its keys in place. It returns nil for null, and leaves invalid
// JSON to validation.
func normalizeValue(v *apiextensionsv1.JSON) *apiextensionsv1.JSON {
	if v == nil || len(v.Raw) == 0 {
		return nil
	}
	var value any
	if err := json.Unmarshal(v.Raw, &value); err != nil {
		return v
	}
	if value == nil {
		v.Raw = nil
		return nil
	}
	if raw, err := json.Marshal(value); err == nil {
		v.Raw = raw
	}
	return v
}
