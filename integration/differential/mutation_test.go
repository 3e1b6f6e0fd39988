//go:build long

package differential_test

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// mutation sets or removes one value of an object.
type mutation struct {
	path  []any // object keys and list indexes
	value any   // nil removes the value
}

func (m mutation) pointer() string {
	var b strings.Builder
	for _, step := range m.path {
		b.WriteString("/" + strings.ReplaceAll(fmt.Sprint(step), "/", "~1"))
	}
	return b.String()
}

func (m mutation) String() string { return fmt.Sprintf("%s = %.100s", m.pointer(), encode(m.value)) }

// apply returns a changed copy of v.
func (m mutation) apply(v any) any {
	if len(m.path) == 0 {
		return m.value
	}
	rest, remove := mutation{m.path[1:], m.value}, len(m.path) == 1 && m.value == nil
	if i, ok := m.path[0].(int); ok {
		items := slices.Clone(v.([]any))
		items[i] = rest.apply(items[i])
		if remove {
			return slices.Delete(items, i, i+1)
		}
		return items
	}
	key, out := m.path[0].(string), object{}
	maps.Copy(out, members(v))
	out[key] = rest.apply(out[key])
	if remove {
		delete(out, key)
	}
	return out
}

func (m mutation) jsonPatch() []object {
	if m.value == nil {
		return []object{{"op": "remove", "path": m.pointer()}}
	}
	if _, ok := m.path[len(m.path)-1].(int); ok {
		return []object{{"op": "replace", "path": m.pointer(), "value": m.value}}
	}
	return []object{{"op": "add", "path": m.pointer(), "value": m.value}}
}

func below(path []any, step any) []any { return append(slices.Clip(path), step) }

// mutations removes each value in turn, and replaces it with empty, invalid and mistyped ones.
func mutations(v any, path []any) []mutation {
	var all []mutation
	if len(path) > 0 {
		for _, value := range append(replacements(v, path), nil) {
			if encode(value) != encode(v) {
				all = append(all, mutation{path, value})
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(members(v))) {
		if len(path) > 0 || (key != "apiVersion" && key != "kind") {
			all = append(all, mutations(at(v, key), below(path, key))...)
		}
	}
	for i, item := range list(v) {
		all = append(all, mutations(item, below(path, i))...)
	}
	return all
}

var (
	quantity = regexp.MustCompile(`^\d+(m|Mi|Gi|%)?$`)
	address  = regexp.MustCompile(`^\d+\.\d+\.\d+\.\d+`)
)

func replacements(v any, path []any) []any {
	switch v := v.(type) {
	case bool:
		return []any{!v}
	case float64:
		return []any{-1, 0, v + 1, 70000, fmt.Sprint(v)}
	case []any:
		return []any{[]any{}, append(slices.Clip(v), v[:min(1, len(v))]...)}
	case string:
		values := []any{"", "other", "Not valid!", strings.Repeat("a", 64), 1}
		switch {
		case slices.Equal(path, []any{"metadata", "name"}):
			return append(values, "myApp", "a.b", "1st", "system:a")
		case quantity.MatchString(v):
			return append(values, "-1", "0", "0.0001", "101%", "9Gi")
		case address.MatchString(v):
			return append(values, "0.0.0.0", "127.0.0.1", "fd00::1", "0"+v)
		case strings.Contains(v, "/"):
			return append(values, "../a", "/a/../b")
		}
		return values
	}
	return []any{object{}}
}
