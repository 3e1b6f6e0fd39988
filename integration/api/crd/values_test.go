package crd_test

import (
	"encoding/json"
	"slices"

	"pgregory.net/rapid"
)

// values draws what a schema describes, or nearly: noise is how many of a hundred values are
// something else.
type values struct {
	t     *rapid.T
	noise int
}

func (v values) odd() bool { return v.noise > 0 && shapes{v.t}.chance(v.noise) }

// of is a value for the schema.
func (v values) of(s *props) any {
	switch {
	case v.odd():
		return v.anything(2)
	case s.Nullable && (shapes{v.t}).chance(20):
		return nil
	case s.Default != nil && shapes{v.t}.chance(30):
		var out any
		_ = json.Unmarshal(s.Default.Raw, &out)
		return out
	case len(s.Enum) > 0:
		return pick(v.t, "x", "y")
	case s.XIntOrString:
		return pick[any](v.t, 1, 2, "x", "50%")
	}
	switch s.Type {
	case "string":
		return v.text(s)
	case "integer":
		return pick[any](v.t, 0, 2, 2, 4, 4, 6, 11, -3, 1.0, json.RawMessage("2.0"), json.RawMessage("9007199254740993"))
	case "number":
		return pick[any](v.t, 0, 2.5, 1.0, -7, 1e3, json.RawMessage("1e2"), json.RawMessage("12345678901234567890"))
	case "boolean":
		return rapid.Bool().Draw(v.t, "flag")
	case "array":
		return v.list(s)
	case "object":
		return v.object(s)
	}
	return v.anything(2)
}

func (v values) text(s *props) any {
	switch s.Format {
	case "date-time":
		return pick(v.t, "2024-02-29T12:00:00Z", "2023-02-29T12:00:00Z")
	case "date":
		return pick(v.t, "2024-02-29", "2024-2-9")
	case "duration":
		return pick(v.t, "1h30m", "1 day", "soon")
	case "ipv4":
		return pick(v.t, "192.0.2.1", "192.0.2.256")
	case "cidr":
		return pick(v.t, "192.0.2.0/24", "192.0.2.0")
	case "uuid":
		return pick(v.t, "f47ac10b-58cc-4372-a567-0e02b2c3d479", "f47ac10b")
	case "byte":
		return pick(v.t, "eA==", "eA")
	case "email":
		return pick(v.t, "a@example.com", "a")
	case "hostname":
		return pick(v.t, "example.com", "-")
	}
	return pick(v.t, "x", "y", "xy", "xyz", "", "Xyzzy")
}

func (v values) list(s *props) any {
	out := []any{}
	for range rapid.IntRange(0, 3).Draw(v.t, "items") {
		out = append(out, v.of(s.Items.Schema))
	}
	return out
}

func (v values) object(s *props) any {
	out := content{}
	if s.XEmbeddedResource {
		out["apiVersion"], out["kind"] = pick(v.t, "v1", "example.com/v1"), "Thing"
		if v.odd() {
			delete(out, "kind")
		}
		if v.odd() || (shapes{v.t}).chance(30) {
			out["metadata"] = pick[any](v.t, content{"name": "x"}, content{"name": "x", "labels": content{"a": "b"}, "unknown": 1}, content{"labels": content{"a": 1}}, "x", nil, content{"name": "a/b"})
		}
	}
	if s.AdditionalProperties != nil {
		for range rapid.IntRange(0, 2).Draw(v.t, "keys") {
			name := pick(v.t, fieldNames...)
			if s.AdditionalProperties.Schema == nil {
				out[name] = v.anything(1)
			} else {
				out[name] = v.of(s.AdditionalProperties.Schema)
			}
		}
		return out
	}
	for _, name := range slices.Concat(fieldNames, []string{"spec", "status"}) {
		p, known := s.Properties[name]
		switch {
		case known && (slices.Contains(s.Required, name) || shapes{v.t}.chance(60)):
			out[name] = v.of(&p)
		case !known && v.odd():
			out[name] = v.anything(1)
		}
	}
	return out
}

// anything is a value of any type.
func (v values) anything(depth int) any {
	n := 8
	if depth == 0 {
		n = 5
	}
	switch rapid.IntRange(0, n).Draw(v.t, "anything") {
	case 0:
		return nil
	case 1:
		return pick(v.t, "", "x", "2")
	case 2:
		return pick[any](v.t, 0, 1, -1, 1<<40, json.RawMessage("1.0"))
	case 3:
		return pick[any](v.t, 1.5, json.RawMessage("1e300"), json.RawMessage("9223372036854775808"))
	case 4, 5:
		return rapid.Bool().Draw(v.t, "flag")
	case 6:
		return []any{v.anything(depth - 1)}
	}
	out := content{}
	for range rapid.IntRange(0, 2).Draw(v.t, "fields") {
		out[pick(v.t, fieldNames...)] = v.anything(depth - 1)
	}
	return out
}
