package bounded

import (
	"maps"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

var (
	quantityType       = reflect.TypeFor[resource.Quantity]()
	managedType        = reflect.TypeFor[metav1.FieldsV1]()
	managedEntriesType = reflect.TypeFor[[]metav1.ManagedFieldsEntry]()
)

// holdsJSON reports whether a message wraps arbitrary JSON. The types are known by name, so that agents need not link
// the API of CRDs.
func holdsJSON(t reflect.Type) bool { return t.Name() == "RawExtension" || t.Name() == "JSON" }

// isDefinition reports whether an object is a CRD. Its type contains itself, so even a small protobuf encoding can be deep.
func isDefinition(obj any) bool {
	t := typeOf(obj)
	return t != nil && t.Name() == "CustomResourceDefinition"
}

// structFields holds the types of a struct's fields, without pointers, by JSON name and by protobuf number.
type structFields struct {
	byName   map[string]reflect.Type
	byNumber map[protowire.Number]reflect.Type
}

// knownFields caches fieldsOf.
var knownFields sync.Map

func fieldsOf(t reflect.Type) *structFields {
	if known, ok := knownFields.Load(t); ok {
		return known.(*structFields)
	}
	out := &structFields{map[string]reflect.Type{}, map[protowire.Number]reflect.Type{}}
	for f := range t.Fields() {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" {
			out.byName[name] = indirect(f.Type)
		} else if embedded := indirect(f.Type); f.Anonymous && embedded != nil && embedded.Kind() == reflect.Struct {
			maps.Copy(out.byName, fieldsOf(embedded).byName)
		} else if f.IsExported() {
			out.byName[f.Name] = indirect(f.Type)
		}
		if options := strings.Split(f.Tag.Get("protobuf"), ","); len(options) > 1 { // "bytes,3,opt,name=status"
			number, _ := strconv.Atoi(options[1])
			out.byNumber[protowire.Number(number)] = indirect(f.Type)
		}
	}
	knownFields.Store(t, out)
	return out
}

// typeOf returns the struct that describes an object. For a custom resource it describes only the metadata.
func typeOf(obj any) reflect.Type {
	if _, ok := obj.(Custom); ok {
		return reflect.TypeFor[metav1.PartialObjectMetadata]()
	}
	return indirect(reflect.TypeOf(obj))
}

// child returns the type of a struct's field, or of the elements of a list or map. It is nil if unknown.
func child(t reflect.Type, name []byte) reflect.Type {
	switch {
	case t == nil:
	case t.Kind() == reflect.Struct:
		return fieldsOf(t).named(name)
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array, t.Kind() == reflect.Map:
		return indirect(t.Elem())
	}
	return nil
}

// named finds a field. Like encoding/json, it ignores case if no name matches exactly.
func (f *structFields) named(name []byte) reflect.Type {
	if t, ok := f.byName[string(name)]; ok {
		return t
	}
	text := string(name)
	for known, t := range f.byName {
		if strings.EqualFold(known, text) {
			return t
		}
	}
	return nil
}

// indirect returns the type that t points to. It is nil for an interface, which can hold anything.
func indirect(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() == reflect.Interface {
		return nil
	}
	return t
}
