package bounded

import (
	"errors"
	"reflect"

	"google.golang.org/protobuf/encoding/protowire"
)

// customFields is the protobuf field of a custom resource that holds everything but the metadata, as JSON.
const customFields = 2

// errMalformed rejects what the walk cannot follow. The generated decoders accept some malformed input, which
// would otherwise escape the limits.
var errMalformed = errors.New("the object is not valid protobuf")

// protobuf measures the encoding of an object of into's type.
func (m *meter) protobuf(data []byte, into any) error {
	_, isCustom := into.(Custom)
	return m.message(data, typeOf(into), isCustom, 1)
}

// message reads a protobuf message of struct type t.
func (m *meter) message(data []byte, t reflect.Type, isCustom bool, level int) error {
	if level > maxSyntaxDepth {
		return depth.exceeded(maxDepth)
	}
	if err := m.reach(depth, level); err != nil {
		return err
	}
	if err := m.add(nesting, len(data)+level*level); err != nil {
		return err
	}
	fields, sizes := fieldsOf(t), map[protowire.Number]int{}
	for len(data) > 0 {
		number, value, rest, ok := nextField(data)
		if !ok {
			return errMalformed
		}
		data = rest
		field := fields.byNumber[number]
		var err error
		switch {
		case isCustom && number == customFields:
			err = m.json(value, nil)
		case field == nil:
		case field == managedEntriesType:
			if err := m.managedEntry(value); err != nil {
				return err
			}
			continue
		case field.Kind() == reflect.Slice && field.Elem().Kind() != reflect.Uint8:
			sizes[number]++
			item := child(field, nil)
			err = m.item(sizes[number], item, item.Kind() == reflect.Struct)
		case field.Kind() == reflect.Map:
			sizes[number]++
			err = m.key(sizes[number], child(field, nil))
		}
		if err != nil {
			return err
		}
		if err := m.field(value, field, level+1); err != nil {
			return err
		}
	}
	return m.add(decoded, structBytes)
}

// field reads one occurrence of a protobuf field of type t, which is nil if unknown.
func (m *meter) field(data []byte, t reflect.Type, level int) error {
	switch {
	case t == nil:
	case t == quantityType:
		return eachField(data, 1, func(text []byte) error { return checkQuantity(string(text)) })
	case t == managedType, holdsJSON(t):
		return m.rawJSON(data)
	case t.Kind() == reflect.Map && child(t, nil).Kind() == reflect.Struct:
		return eachField(data, 2, func(value []byte) error { return m.field(value, child(t, nil), level+1) })
	case t.Kind() == reflect.Slice:
		return m.field(data, child(t, nil), level)
	case t.Kind() == reflect.Struct:
		return m.message(data, t, false, level)
	}
	return nil
}

// managedEntry reads an entry of the managed fields. A new manager does not make the object itself grow.
func (m *meter) managedEntry(data []byte) error {
	return m.managedFields(func() error {
		if err := m.item(1, managedEntriesType.Elem(), false); err != nil {
			return err
		}
		return m.message(data, managedEntriesType.Elem(), false, 1)
	})
}

// rawJSON reads a message whose only field is JSON.
func (m *meter) rawJSON(data []byte) error {
	return eachField(data, 1, func(text []byte) error { return m.json(text, nil) })
}

// eachField calls visit for each occurrence of a field in a message whose fields are all length-delimited.
func eachField(data []byte, wanted protowire.Number, visit func(value []byte) error) error {
	for len(data) > 0 {
		number, value, rest, ok := nextField(data)
		if !ok || value == nil {
			return errMalformed
		}
		data = rest
		if number == wanted {
			if err := visit(value); err != nil {
				return err
			}
		}
	}
	return nil
}

// nextField splits off the first field of a protobuf message. value is nil unless the field is length-delimited.
func nextField(data []byte) (number protowire.Number, value, rest []byte, ok bool) {
	number, kind, tag := protowire.ConsumeTag(data)
	if tag < 0 {
		return 0, nil, nil, false
	}
	size := protowire.ConsumeFieldValue(number, kind, data[tag:])
	if size < 0 {
		return 0, nil, nil, false
	}
	if kind == protowire.BytesType {
		value, _ = protowire.ConsumeBytes(data[tag:])
	}
	return number, value, data[tag+size:], true
}
