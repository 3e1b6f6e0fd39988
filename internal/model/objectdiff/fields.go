// Package objectdiff compares versions of a Kubernetes object in their JSON form. It summarizes a change in one
// line, formats it as a unified diff, and reverts it field by field. No function modifies its arguments.
package objectdiff

import (
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/text/printable"
)

// Object is a decoded JSON object. A nil Object does not exist.
type Object = map[string]any

// lastApplied is the annotation in which kubectl apply keeps a copy of the manifest.
const lastApplied = "kubectl.kubernetes.io/last-applied-configuration"

// maxDepth limits the nesting that is compared and formatted field by field, because each level repeats work.
const maxDepth = 64

// Visible returns an object without its status and without the metadata that only the server and tools maintain.
// The result shares values with the object.
func Visible(object Object) Object {
	if object == nil {
		return nil
	}
	out := without(object, "status")
	meta := without(object["metadata"], "uid", "resourceVersion", "generation", "creationTimestamp", "managedFields",
		"deletionTimestamp", "deletionGracePeriodSeconds")
	out["metadata"] = meta
	if annotations := without(meta["annotations"], lastApplied); len(annotations) > 0 {
		meta["annotations"] = annotations
	} else {
		delete(meta, "annotations")
	}
	return out
}

func without(value any, keys ...string) Object {
	in, _ := value.(Object)
	out := Object{}
	maps.Copy(out, in)
	for _, key := range keys {
		delete(out, key)
	}
	return out
}

// Path locates a field. Each element is a field name, or the key of a list item in brackets.
type Path []string

// String returns a path such as spec.containers[web].image.
func (p Path) String() string { return strings.ReplaceAll(strings.Join(p, "."), ".[", "[") }

// Overlaps reports whether one of the paths contains the other.
func (p Path) Overlaps(other Path) bool {
	n := min(len(p), len(other))
	return slices.Equal(p[:n], other[:n])
}

func (p Path) child(name string) Path { return append(slices.Clip(p), name) }

// Field is a field that differs. A nil value means that the field is not set.
type Field struct {
	Path          Path
	Before, After any
}

// Fields returns the visible fields that differ between two versions of an object.
func Fields(before, after Object) []Field { return compare(nil, Visible(before), Visible(after)) }

func compare(path Path, before, after any) []Field {
	if reflect.DeepEqual(before, after) {
		return nil
	}
	var out []Field
	if parts, ok := split(path, before, after); ok {
		for _, key := range keysOf(parts) {
			out = append(out, compare(path.child(key), parts[0].values[key], parts[1].values[key])...)
		}
	}
	if len(out) == 0 { // a single value, or a list whose order changed
		return []Field{{path, before, after}}
	}
	return out
}

// container is a map or a list, as values by key.
type container struct {
	values Object
	order  []string // nil for a map
}

// split returns the versions of a value as containers, or false if the value can only be replaced as a whole.
// A version that is not set counts as empty only where the entries are independent, as in labels or a list of
// containers. Half of a probe or of a list item would be invalid.
func split(path Path, versions ...any) ([]container, bool) {
	if len(path) >= maxDepth {
		return nil, false
	}
	if slices.ContainsFunc(versions, func(v any) bool { _, ok := v.([]any); return ok }) {
		// The first key that identifies all items wins. An item's mountPath is unique where its name may not be.
		for _, key := range []string{"mountPath", "name", "containerPort", "port", "key", "host", "path", "type"} {
			if parts, ok := splitLists(key, versions); ok {
				return parts, true
			}
		}
		return nil, false
	}
	independent := len(path) > 0 && slices.Contains([]string{"labels", "annotations", "data", "binaryData", "nodeSelector", "limits", "requests"}, path[len(path)-1])
	parts := make([]container, len(versions))
	for i, v := range versions {
		var ok bool
		parts[i].values, ok = v.(Object)
		if !ok && (v != nil || !independent) {
			return nil, false
		}
	}
	return parts, true
}

func splitLists(key string, versions []any) ([]container, bool) {
	parts := make([]container, len(versions))
	for i, v := range versions {
		list, ok := v.([]any)
		if !ok && v != nil {
			return nil, false
		}
		parts[i] = container{values: Object{}, order: []string{}}
		for _, item := range list {
			fields, _ := item.(Object)
			name := fmt.Sprintf("[%v]", fields[key])
			if fields[key] == nil || parts[i].values[name] != nil {
				return nil, false
			}
			parts[i].values[name], parts[i].order = item, append(parts[i].order, name)
		}
	}
	return parts, true
}

func keysOf(parts []container) []string {
	var keys []string
	for _, part := range parts {
		keys = slices.AppendSeq(keys, maps.Keys(part.values))
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

// Limits of a summary.
const (
	summaryFields = 3
	summaryValue  = 48 // characters
)

// Summary describes the differences in one printable line, such as "image: web:1 → web:2".
func Summary(before, after Object) string {
	fields := Fields(before, after)
	var parts []string
	for _, f := range fields[:min(len(fields), summaryFields)] {
		parts = append(parts, f.summary())
	}
	if more := len(fields) - summaryFields; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more", more))
	}
	return printable.Escape(strings.Join(parts, ", "))
}

func (f Field) summary() string {
	// The name starts at the last list item other than a container, whose fields need no prefix.
	from := len(f.Path) - 1
	for i := 1; i < len(f.Path); i++ {
		if strings.HasPrefix(f.Path[i], "[") && (f.Path[i-1] != "containers" || i == len(f.Path)-1) {
			from = i - 1
		}
	}
	if from > 0 && slices.Contains([]string{"labels", "annotations", "data", "limits", "requests", "claimRef"}, f.Path[from-1]) {
		from--
	}
	name := f.Path[max(from, 0):].String()
	before, okBefore := short(f.Before)
	after, okAfter := short(f.After)
	switch {
	case okBefore && okAfter:
		return fmt.Sprintf("%s: %s → %s", name, before, after)
	case f.Before == nil:
		return name + " added"
	case f.After == nil:
		return name + " removed"
	}
	return name + " changed"
}

// short formats a value, or returns false if it is too long for a summary.
func short(value any) (string, bool) {
	text, isText := value.(string)
	switch value.(type) {
	case nil:
		return "(none)", true
	case Object:
		return "", false
	}
	if !isText || text == "" {
		encoded, _ := json.Marshal(value) // The value was decoded from JSON.
		text = string(encoded)
	}
	if runes := []rune(text); len(runes) > summaryValue {
		// The end of an image reference has the tag or the digest.
		return "…" + string(runes[len(runes)-summaryValue:]), isText && !strings.ContainsAny(text, " \n")
	}
	return text, !strings.Contains(text, "\n")
}
