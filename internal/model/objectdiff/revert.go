package objectdiff

import (
	"reflect"
	"slices"
)

// Revert returns live with the fields that differ between before and after set back to their values in before.
// A field that has yet another value in live keeps it, and is returned as a conflict. The result shares values
// with the arguments.
func Revert(before, after, live Object) (Object, []Path) {
	var r reverter
	out, _ := r.value(nil, before, after, live).(Object)
	return out, r.conflicts
}

type reverter struct{ conflicts []Path }

func (r *reverter) value(path Path, before, after, live any) any {
	switch {
	case reflect.DeepEqual(before, after), reflect.DeepEqual(before, live):
		return live
	case reflect.DeepEqual(after, live):
		return before
	}
	parts, ok := split(path, before, after, live)
	if !ok || reordered(parts[0], parts[1]) {
		r.conflicts = append(r.conflicts, path)
		return live
	}
	values := Object{}
	for _, key := range keysOf(parts) {
		if v := r.value(path.child(key), parts[0].values[key], parts[1].values[key], parts[2].values[key]); v != nil {
			values[key] = v
		}
	}
	switch {
	case len(values) == 0 && (before == nil || live == nil):
		return nil
	case parts[0].order == nil:
		return values
	}
	return listOf(values, parts[0], parts[2])
}

// reordered reports whether the items that two lists share are in a different order.
func reordered(a, b container) bool {
	shared := func(c, other container) []string {
		return slices.DeleteFunc(slices.Clone(c.order), func(key string) bool { return other.values[key] == nil })
	}
	return !slices.Equal(shared(a, b), shared(b, a))
}

// listOf returns the items in live's order. An item that live lacks follows its former predecessor.
func listOf(items Object, before, live container) []any {
	restored, previous := map[string][]any{}, ""
	for _, key := range before.order {
		if live.values[key] != nil {
			previous = key
		} else if items[key] != nil {
			restored[previous] = append(restored[previous], items[key])
		}
	}
	out := append([]any{}, restored[""]...)
	for _, key := range live.order {
		if items[key] != nil {
			out = append(out, items[key])
		}
		out = append(out, restored[key]...)
	}
	return out
}

// MergePatch returns the JSON merge patch (RFC 7386) that turns from into to.
func MergePatch(from, to Object) Object {
	patch := Object{}
	for _, key := range keysOf([]container{{values: from}, {values: to}}) {
		a, wasMap := from[key].(Object)
		b, isMap := to[key].(Object)
		switch {
		case reflect.DeepEqual(from[key], to[key]):
		case wasMap && isMap:
			patch[key] = MergePatch(a, b)
		default:
			patch[key] = to[key]
		}
	}
	return patch
}
