package crd_test

import (
	"bytes"
	"encoding/json"

	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/utils/ptr"
	"pgregory.net/rapid"
)

// shapes draws schemas. Their fields have few names, so that objects of one often fit another.
type shapes struct{ t *rapid.T }

func (s shapes) chance(percent int) bool {
	return rapid.IntRange(1, 100).Draw(s.t, "chance") > 100-percent
}

func pick[T any](t *rapid.T, values ...T) T { return rapid.SampledFrom(values).Draw(t, "pick") }

var fieldNames = []string{"a", "b", "c", "d"}

// root is the schema of a whole object.
func (s shapes) root() *props {
	out := s.object(3, true)
	out.Properties["spec"] = s.any(3, true)
	out.Properties["status"] = s.any(2, true)
	if s.chance(20) {
		out.Required = append(out.Required, pick(s.t, "spec", "status"))
	}
	if s.chance(10) {
		out.XPreserveUnknownFields = new(true)
	}
	return &out
}

// any is the schema of any value. Where related, an update can tell what it was before.
func (s shapes) any(depth int, related bool) props {
	kinds := []func() props{s.text, s.text, s.integer, s.integer, s.number, s.flag, s.either, s.free}
	if depth > 0 {
		kinds = append(kinds,
			func() props { return s.object(depth-1, related) }, func() props { return s.object(depth-1, related) },
			func() props { return s.dictionary(depth-1, related) }, func() props { return s.list(depth - 1) },
			func() props { return s.set() }, func() props { return s.keyed(depth-1, related) }, func() props { return s.embedded(depth - 1) })
	}
	out := pick(s.t, kinds...)()
	out.Nullable = s.chance(15)
	if related && s.chance(10) {
		out.XValidations = append(out.XValidations, apiextensionsv1.ValidationRule{Rule: "self == oldSelf", Message: "stays"})
	}
	if related && s.chance(5) {
		out.XValidations = append(out.XValidations, apiextensionsv1.ValidationRule{Rule: "!oldSelf.hasValue() || self == oldSelf.value()", OptionalOldSelf: new(true)})
	}
	if s.chance(20) {
		// A null that is not allowed is dropped by each reading, and a default adds it again.
		if value, err := json.Marshal(values{s.t, 0}.of(&out)); err == nil && !bytes.Contains(value, []byte("null")) {
			out.Default = &apiextensionsv1.JSON{Raw: value}
		}
	}
	return out
}

func (s shapes) text() props {
	out := props{Type: "string"}
	switch rapid.IntRange(0, 6).Draw(s.t, "text") {
	case 0:
		out.Enum = []apiextensionsv1.JSON{{Raw: []byte(`"x"`)}, {Raw: []byte(`"y"`)}}
	case 1:
		out.Pattern = pick(s.t, "^[a-z]*$", "x", "^.{2,}$")
	case 2:
		out.Format = pick(s.t, "date-time", "date", "duration", "ipv4", "cidr", "uuid", "byte", "email", "hostname", "nothing known")
	case 3:
		out.MinLength, out.MaxLength = new(int64(1)), new(int64(3))
	case 4:
		out.MaxLength = new(int64(4))
		out.XValidations = apiextensionsv1.ValidationRules{{Rule: "self != 'x'", MessageExpression: "'not ' + self", Reason: ptr.To(apiextensionsv1.FieldValueForbidden)}}
	}
	return out
}

func (s shapes) integer() props {
	out := props{Type: "integer"}
	switch rapid.IntRange(0, 5).Draw(s.t, "integer") {
	case 0:
		out.Format = pick(s.t, "int32", "int64")
	case 1:
		out.Minimum, out.ExclusiveMinimum = new(1.0), s.chance(50)
	case 2:
		out.Maximum, out.MultipleOf = new(10.0), new(2.0)
	case 3:
		out.XValidations = apiextensionsv1.ValidationRules{{Rule: "self >= 0"}}
	}
	return out
}

func (s shapes) number() props {
	out := props{Type: "number"}
	if s.chance(30) {
		out.Format = pick(s.t, "float", "double")
	}
	if s.chance(30) {
		out.Maximum = new(10.5)
	}
	return out
}

func (s shapes) flag() props { return props{Type: "boolean"} }

// either is an integer or a string.
func (s shapes) either() props {
	out := props{XIntOrString: true}
	if s.chance(50) {
		out.AnyOf = []props{{Type: "integer"}, {Type: "string"}}
	}
	return out
}

// free are values of which nothing is known.
func (s shapes) free() props {
	out := props{XPreserveUnknownFields: new(true)}
	if s.chance(50) {
		out.Type = "object"
	}
	return out
}

func (s shapes) object(depth int, related bool) props {
	out := props{Type: "object", Properties: map[string]props{}}
	for _, name := range fieldNames {
		if s.chance(40) {
			out.Properties[name] = s.any(depth, related)
		}
	}
	if s.chance(20) {
		out.XPreserveUnknownFields = new(true)
	}
	if s.chance(10) {
		out.XMapType = new("atomic")
	}
	if len(out.Properties) > 0 {
		s.bind(&out)
	}
	return out
}

// bind asks something of an object's fields together.
func (s shapes) bind(out *props) {
	var known []string
	for _, name := range fieldNames {
		if _, ok := out.Properties[name]; ok {
			known = append(known, name)
		}
	}
	one, other := pick(s.t, known...), pick(s.t, known...)
	switch rapid.IntRange(0, 12).Draw(s.t, "bind") {
	case 0, 1:
		out.Required = []string{one}
	case 2:
		out.OneOf = []props{{Required: []string{one}}, {Required: []string{other}}}
	case 3:
		out.AnyOf = []props{{Required: []string{one}}, {Required: []string{other}}}
	case 4:
		out.AllOf = []props{{Required: []string{one}}, {Not: &props{Required: []string{other}}}}
	case 5:
		out.Not = &props{Required: []string{one}}
	case 6:
		out.XValidations = append(out.XValidations, apiextensionsv1.ValidationRule{Rule: "has(self." + one + ")", FieldPath: "." + one})
	case 7:
		out.MaxProperties, out.MinProperties = new(int64(2)), new(int64(1))
	}
}

func (s shapes) dictionary(depth int, related bool) props {
	of := s.any(depth, related)
	of.Default = nil
	out := props{Type: "object", AdditionalProperties: &apiextensionsv1.JSONSchemaPropsOrBool{Allows: true, Schema: &of}}
	if s.chance(15) {
		out.AdditionalProperties = &apiextensionsv1.JSONSchemaPropsOrBool{Allows: true}
	}
	if s.chance(30) {
		out.MaxProperties = new(int64(3))
	}
	return out
}

func (s shapes) list(depth int) props {
	of := s.any(depth, false)
	out := props{Type: "array", Items: &apiextensionsv1.JSONSchemaPropsOrArray{Schema: &of}}
	if s.chance(30) {
		out.XListType = new("atomic")
	}
	if s.chance(40) {
		out.MaxItems = new(int64(2))
	}
	return out
}

func (s shapes) set() props {
	of := pick(s.t, s.text, s.integer, s.either)()
	return props{Type: "array", XListType: new("set"), Items: &apiextensionsv1.JSONSchemaPropsOrArray{Schema: &of}}
}

// keyed is a list whose items are told apart by a field or two.
func (s shapes) keyed(depth int, related bool) props {
	of := s.object(depth, related)
	of.Nullable, of.XPreserveUnknownFields, of.XMapType = false, nil, nil
	keys := []string{"a"}
	if s.chance(30) {
		keys = append(keys, "b")
	}
	for _, key := range keys {
		of.Properties[key] = props{Type: pick(s.t, "string", "integer")}
	}
	of.Required = keys
	if s.chance(30) {
		with := of.Properties["a"]
		with.Default = &apiextensionsv1.JSON{Raw: []byte(map[string]string{"string": `"x"`, "integer": "1"}[with.Type])}
		of.Properties["a"], of.Required = with, keys[1:]
	}
	return props{Type: "array", XListType: new("map"), XListMapKeys: keys, MaxItems: new(int64(5)), Items: &apiextensionsv1.JSONSchemaPropsOrArray{Schema: &of}}
}

// embedded is a whole object of another kind.
func (s shapes) embedded(depth int) props {
	out := s.object(depth, false)
	out.XEmbeddedResource = true
	if len(out.Properties) == 0 || s.chance(40) {
		out.XPreserveUnknownFields = new(true)
	}
	if s.chance(30) {
		out.Properties["metadata"] = props{Type: "object", Properties: map[string]props{"name": {Type: "string", MaxLength: new(int64(3))}}}
	}
	return out
}

// plain takes the defaults and the rules out of a schema: what is drawn is not always allowed.
func plain(s *props, rules bool) {
	s.Default = nil
	if rules {
		s.XValidations = nil
	}
	for name, p := range s.Properties {
		plain(&p, rules)
		s.Properties[name] = p
	}
	if s.Items != nil {
		plain(s.Items.Schema, rules)
	}
	if s.AdditionalProperties != nil && s.AdditionalProperties.Schema != nil {
		plain(s.AdditionalProperties.Schema, rules)
	}
}
