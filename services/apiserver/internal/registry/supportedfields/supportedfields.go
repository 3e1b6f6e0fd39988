// Package supportedfields rejects the API fields that Muster does not implement.
package supportedfields

import (
	"reflect"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/util/validation/field"
)

// NotSupported is the message for a Kubernetes field that Muster does not implement. Such a field is
// rejected, never silently dropped.
const NotSupported = "not supported by this version of Muster"

// Set is a tree of the JSON names of supported fields. API structs are listed field by field, so a field that
// a newer library adds is rejected until it is listed. Maps, lists of scalars and apimachinery types
// (quantities, times) are supported as a whole.
type Set map[string]Set

// Fields makes a set of dotted paths: "containers.env.valueFrom.fieldRef".
func Fields(paths ...string) Set {
	set := Set{}
	for _, p := range paths {
		at := set
		for name := range strings.SplitSeq(p, ".") {
			if at[name] == nil {
				at[name] = Set{}
			}
			at = at[name]
		}
	}
	return set
}

// Check rejects every field of v that has a value and is not in set.
func Check(v any, set Set, path *field.Path) field.ErrorList {
	return walk(reflect.ValueOf(v), set, func() *field.Path { return path })
}

// walk calls path only for an error, so that a valid object costs no allocations.
func walk(v reflect.Value, set Set, path func() *field.Path) field.ErrorList {
	switch v.Kind() {
	case reflect.Pointer:
		if v.IsNil() {
			return nil
		}
		return walk(v.Elem(), set, path)
	case reflect.Slice:
		var errs field.ErrorList
		for i := range v.Len() {
			errs = append(errs, walk(v.Index(i), set, func() *field.Path { return path().Index(i) })...)
		}
		return errs
	case reflect.Struct:
		return walkStruct(v, set, path)
	}
	return nil
}

func walkStruct(v reflect.Value, set Set, path func() *field.Path) field.ErrorList {
	var errs field.ErrorList
	for _, f := range fieldsOf(v.Type()) {
		value := v.Field(f.index)
		if value.IsZero() { // Checked first, because most fields are unset.
			continue
		}
		switch below, ok := set[f.name]; {
		case f.name == "": // The fields of an inlined struct belong to the outer struct (a volume's source).
			errs = append(errs, walk(value, set, path)...)
		case ok && nests(value):
			errs = append(errs, walk(value, below, func() *field.Path { return path().Child(f.name) })...)
		case !ok && !isEmpty(value):
			errs = append(errs, field.Forbidden(path().Child(f.name), NotSupported))
		}
	}
	return errs
}

// jsonField is a struct field with its JSON name, which is empty for an inlined struct.
type jsonField struct {
	index int
	name  string
}

// jsonFields caches the result of fieldsOf by reflect.Type.
var jsonFields sync.Map

// fieldsOf returns the fields of an API struct, and none for any other struct.
func fieldsOf(t reflect.Type) []jsonField {
	if fields, ok := jsonFields.Load(t); ok {
		return fields.([]jsonField)
	}
	var fields []jsonField
	if strings.HasPrefix(t.PkgPath(), "k8s.io/api/") {
		for i := range t.NumField() {
			f := t.Field(i)
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "-" && (name != "" || f.Anonymous) {
				fields = append(fields, jsonField{i, name})
			}
		}
	}
	jsonFields.Store(t, fields)
	return fields
}

// nests reports whether a value can contain fields.
func nests(v reflect.Value) bool {
	kind := v.Kind()
	if kind == reflect.Slice {
		kind = v.Type().Elem().Kind()
	}
	return kind == reflect.Pointer || kind == reflect.Struct
}

// isEmpty reports whether a list or map is there but has nothing in it.
func isEmpty(v reflect.Value) bool {
	return slices.Contains([]reflect.Kind{reflect.Slice, reflect.Map}, v.Kind()) && v.Len() == 0
}

// Below prefixes field names with their parent's path.
func Below(parent string, names []string) []string {
	var paths []string
	for _, name := range names {
		paths = append(paths, parent+"."+name)
	}
	return paths
}
