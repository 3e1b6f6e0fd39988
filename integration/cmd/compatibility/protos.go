package main

import (
	"fmt"
	"iter"
	"os"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// readProtos reads the output of `buf build`.
func readProtos(path string) (*protoregistry.Files, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var set descriptorpb.FileDescriptorSet
	if err := proto.Unmarshal(content, &set); err != nil {
		return nil, fmt.Errorf("read %s: %w", path, err)
	}
	return protodesc.NewFiles(&set)
}

// protoChanges compares the methods and messages of the manual, and the types that they use. The manual shows everything in a
// file that it names, a message that it names in full, and the methods on a line with the full name of their service.
func protoChanges(before, after *protoregistry.Files, shown manual) []change {
	covered := declarations{}
	for file := range before.RangeFiles {
		isShown := shown.shows("proto/" + file.Path())
		for message := range each(file.Messages()) {
			if isShown || shown.shows(string(message.FullName())) {
				covered.addMessage(message)
			}
		}
		for service := range each(file.Services()) {
			lines := shown.linesWith(string(service.FullName()))
			for method := range each(service.Methods()) {
				if isShown || lines.shows(string(method.Name())) {
					covered.addMethod(method)
				}
			}
		}
	}
	// A type that has only lost its last use is unchanged, so each declaration is looked up by name.
	current := declarations{}
	for name := range covered {
		found, _ := after.FindDescriptorByName(protoreflect.FullName(name))
		if found != nil {
			current.add(found)
		}
	}
	return compare(covered, current)
}

// declarations are items by their full names.
type declarations map[string]item

func (d declarations) addMethod(method protoreflect.MethodDescriptor) {
	d.add(method.Parent())
	d.add(method)
	d.addMessage(method.Input())
	d.addMessage(method.Output())
}

// addMessage also adds the types of the message's fields.
func (d declarations) addMessage(message protoreflect.MessageDescriptor) {
	_, isKnown := d[string(message.FullName())]
	if isKnown {
		return
	}
	d.add(message)
	for field := range each(message.Fields()) {
		d.add(field)
		if field.Message() != nil {
			d.addMessage(field.Message())
		}
		if field.Enum() != nil {
			d.add(field.Enum())
			for value := range each(field.Enum().Values()) {
				d.add(value)
			}
		}
	}
}

func (d declarations) add(declared protoreflect.Descriptor) {
	name := string(declared.FullName())
	inPackage := strings.TrimPrefix(name, string(declared.ParentFile().Package())+".")
	d[name] = item{parent: string(declared.Parent().FullName()), aliases: []string{inPackage}, facts: protoFacts(declared)}
}

func protoFacts(declared protoreflect.Descriptor) []string {
	switch d := declared.(type) {
	case protoreflect.MethodDescriptor:
		return []string{"takes " + messages(d.Input(), d.IsStreamingClient()), "returns " + messages(d.Output(), d.IsStreamingServer())}
	case protoreflect.EnumValueDescriptor:
		return []string{fmt.Sprint("has number ", d.Number())}
	case protoreflect.FieldDescriptor:
		return []string{fmt.Sprint("has number ", d.Number()), "has type " + fieldType(d), "has the JSON name " + d.JSONName()}
	}
	return nil
}

func messages(message protoreflect.MessageDescriptor, isStream bool) string {
	if isStream {
		return "a stream of " + string(message.FullName())
	}
	return string(message.FullName())
}

func fieldType(field protoreflect.FieldDescriptor) string {
	name := field.Kind().String()
	switch {
	case field.Message() != nil:
		name = string(field.Message().FullName())
	case field.Enum() != nil:
		name = string(field.Enum().FullName())
	}
	switch {
	case field.Cardinality() == protoreflect.Repeated:
		return "repeated " + name
	case field.HasOptionalKeyword():
		return "optional " + name
	case field.ContainingOneof() != nil:
		return name + " in oneof " + string(field.ContainingOneof().Name())
	}
	return name
}

// list is a list of descriptors.
type list[T any] interface {
	Len() int
	Get(int) T
}

func each[T any](l list[T]) iter.Seq[T] {
	return func(yield func(T) bool) {
		for i := range l.Len() {
			if !yield(l.Get(i)) {
				return
			}
		}
	}
}
