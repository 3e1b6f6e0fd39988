//go:build long

package limits_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

type object = map[string]any

const (
	// requestSize is a little less than the 3 MiB that a request of the Kubernetes API may have.
	requestSize = 3<<20 - 32<<10
	// maxNesting keeps an object within the 10,000 levels that encoding/json accepts.
	maxNesting = 4900
	// stringStep is the number of bytes by which a string grows. No name is that long.
	stringStep = 256
)

// growth is a way to enlarge one value of an object.
type growth struct {
	path []any // object keys and list indexes
	how  string
	// grow returns a copy of the value with n additional items, levels or steps.
	grow func(value any, n int) any
}

// String returns the path without its indexes, and the way.
func (g growth) String() string {
	var keys []string
	for _, step := range g.path {
		if key, ok := step.(string); ok {
			keys = append(keys, key)
		}
	}
	return strings.Join(keys, ".") + " " + g.how
}

// apply returns a copy of obj that has grown by n.
func (g growth) apply(obj object, n int) object {
	if n == 0 {
		return obj
	}
	return g.replace(obj, g.path, n).(object)
}

func (g growth) replace(value any, path []any, n int) any {
	if len(path) == 0 {
		return g.grow(value, n)
	}
	if i, ok := path[0].(int); ok {
		items := slices.Clone(value.([]any))
		items[i] = g.replace(items[i], path[1:], n)
		return items
	}
	key, fields := path[0].(string), maps.Clone(value.(object))
	fields[key] = g.replace(fields[key], path[1:], n)
	return fields
}

// fitting returns about the largest n by which obj can grow within size additional bytes.
func (g growth) fitting(obj object, size int) int {
	const few = 10
	n := size * few / (len(encode(g.apply(obj, few))) - len(encode(obj)))
	if g.how == "deep" {
		return min(n, maxNesting)
	}
	return n
}

func encode(value any) []byte {
	data, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return data
}

// candidates returns the ways to grow each value. Each inner slice has alternatives for one purpose, with the smallest items
// first. Only the server knows which of them are valid.
func candidates(value any, path []any) (all [][]growth) {
	switch value := value.(type) {
	case string:
		all = append(all, []growth{{path, "long", func(v any, n int) any { return v.(string) + strings.Repeat("a", n*stringStep) }}})
	case []any:
		for i, item := range value {
			if path[len(path)-1] != "ownerReferences" { // An object whose only owner has changed is garbage.
				all = append(all, candidates(item, append(slices.Clip(path), i))...)
			}
		}
		if len(value) > 0 {
			all = append(all, listGrowths(path, value[0]))
		}
	case object:
		keys := slices.Sorted(maps.Keys(value))
		for _, key := range keys {
			if len(path) > 0 || (key != "apiVersion" && key != "kind") {
				all = append(all, candidates(value[key], append(slices.Clip(path), key))...)
			}
		}
		if len(keys) > 0 {
			all = append(all, []growth{
				{path, "many", addKeys("", "")},
				{path, "many", addKeys("", value[keys[0]])},
				{path, "many", addKeys("example.com/", value[keys[0]])},
			}, []growth{
				{path, "deep", nest(func(inner any) any { return object{"a": inner} })},
				{path, "deep", nest(func(inner any) any { return object{"type": "object", "properties": object{"a": inner}} })},
			})
		}
	}
	return all
}

func listGrowths(path []any, first any) []growth {
	add := func(item func(i int) any) growth {
		return growth{path, "many", func(v any, n int) any {
			items := slices.Clone(v.([]any))
			for i := range n {
				items = append(items, item(i))
			}
			return items
		}}
	}
	identity := func(i int) any {
		item := vary(first, i)
		if fields, ok := item.(object); ok {
			maps.DeleteFunc(fields, func(key string, _ any) bool { return !slices.Contains(identityKeys, key) })
		}
		return item
	}
	return []growth{add(identity), add(func(i int) any { return vary(first, i) }), add(func(int) any { return first })}
}

// identityKeys are the fields in which the items of a list may have to differ.
var identityKeys = []string{"name", "key", "uid", "ip", "host", "path", "mountPath", "port", "containerPort", "image", "topologyKey"}

// vary returns the variant i of a list item.
func vary(item any, i int) any {
	switch item := item.(type) {
	case float64:
		return float64(1 + i%65535)
	case string:
		if _, err := netip.ParseAddr(item); err == nil {
			return fmt.Sprintf("10.%d.%d.%d", byte(i>>16), byte(i>>8), byte(i))
		}
		return item + suffix(i)
	case object:
		fields := maps.Clone(item)
		for _, key := range identityKeys {
			if value, ok := fields[key]; ok {
				fields[key] = vary(value, i)
			}
		}
		return fields
	}
	return item
}

// suffix has the same length for every i, so that a few items predict the size of many.
func suffix(i int) string { return strconv.FormatInt(int64(36*36*36+i), 36) }

func addKeys(prefix string, value any) func(any, int) any {
	return func(v any, n int) any {
		fields := maps.Clone(v.(object))
		for i := range n {
			fields[prefix+"k"+suffix(i)] = value
		}
		return fields
	}
}

func nest(wrap func(inner any) any) func(any, int) any {
	return func(v any, n int) any {
		var nested any = object{"type": "string"}
		for range n {
			nested = wrap(nested)
		}
		fields := maps.Clone(v.(object))
		fields["nested"] = nested
		return fields
	}
}
