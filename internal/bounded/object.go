package bounded

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"

	"google.golang.org/protobuf/encoding/protowire"
)

// A size limit does not bound the cost of an object: the three bytes "{}," decode to a container of 400 bytes
// with several validation errors. These limits are checked before decoding.
const (
	// maxItems bounds the items of all lists that have a Go type, and maxUntyped those of the other lists.
	maxItems, maxUntyped = 50_000, 100_000
	// maxKeys bounds the keys of one map. Field management inserts them into a sorted slice.
	maxKeys = 50_000
	// MaxNesting bounds the sum of each value's path length and its size times its depth. Errors copy the
	// path, and merge patches and indentation process a value once per level.
	MaxNesting = 128 << 20
	// cheapSize is the size up to which only an exponent can make an object expensive.
	cheapSize = 16 << 10 // bytes
)

// Custom is a custom resource: it has no Go type but for its metadata, and decodes itself.
type Custom interface {
	ReadJSON(data []byte, strict bool) ([]error, error)
}

// customFields is the protobuf field of a custom resource that holds everything but the metadata, as JSON.
const customFields = 2

// CheckJSON returns a LimitError if data, an object of into's type or a patch for one, is too expensive to
// decode and validate. It leaves syntax errors to the decoder.
func CheckJSON(data []byte, into any) error {
	if Cheap(data) {
		return nil
	}
	return new(cost).json(data, typeOf(into))
}

// CheckProtobuf is CheckJSON for the protobuf encoding.
func CheckProtobuf(data []byte, into any) error {
	if Cheap(data) {
		return nil
	}
	_, err := CountItems(data, into)
	return err
}

// CountItems is CheckProtobuf, and also returns the number of list items, for a caller that decodes many objects at once.
func CountItems(data []byte, into any) (int, error) {
	var c cost
	_, isCustom := into.(Custom)
	err := c.message(data, typeOf(into), isCustom, 0)
	return c.items + c.untyped, err
}

// Cheap reports whether data is small and has nothing that could be an exponent of four digits.
func Cheap(data []byte) bool {
	if len(data) > cheapSize || bytes.Contains(data, []byte(`\u`)) {
		return false
	}
	for i, b := range data {
		if b != 'e' && b != 'E' {
			continue
		}
		rest := data[i+1:]
		if len(rest) > 0 && (rest[0] == '+' || rest[0] == '-') {
			rest = rest[1:]
		}
		if len(rest) >= 4 && !bytes.ContainsFunc(rest[:4], func(r rune) bool { return r < '0' || r > '9' }) {
			return false
		}
	}
	return true
}

// cost accumulates what the limits count for one object.
type cost struct{ items, untyped, nesting int }

// check returns an error once a limit is exceeded. keys is the size of the current map.
func (c *cost) check(keys int) error {
	switch {
	case c.items > maxItems:
		return tooLarge("the object has more than %d list items", maxItems)
	case c.untyped > maxUntyped:
		return tooLarge("the object has more than %d list items", maxUntyped)
	case keys > maxKeys:
		return tooLarge("the object has a map with more than %d keys", maxKeys)
	case c.nesting > MaxNesting:
		return tooLarge("the object is nested too deeply for its size: the sizes of its values, times their depths, exceed %d bytes", MaxNesting)
	}
	return nil
}

func (c *cost) json(data []byte, t reflect.Type) error {
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	var exceeded *LimitError
	if errors.As(c.value(decoder, t, 0, 0), &exceeded) {
		return exceeded
	}
	return nil
}

// value reads one JSON value of type t, which is nil if unknown. path is the length of the value's path.
func (c *cost) value(d *json.Decoder, t reflect.Type, depth, path int) error {
	start := d.InputOffset()
	token, err := d.Token()
	if err != nil {
		return err
	}
	c.nesting += path + depth*int(d.InputOffset()-start)
	opening, nested := token.(json.Delim)
	if !nested && t == quantityType {
		return checkQuantity(fmt.Sprint(token))
	}
	if !nested {
		return c.check(0)
	}
	for keys := 0; d.More(); {
		var name string
		switch {
		case opening == '{':
			if token, err = d.Token(); err != nil {
				return err
			}
			name, _ = token.(string)
			keys++
		case t != nil:
			c.items++
		default:
			c.untyped++
		}
		if err := c.check(keys); err != nil {
			return err
		}
		if err := c.value(d, child(t, name), depth+1, path+len(name)+1); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}

// errMalformed rejects what the walk cannot follow. The generated decoders accept some malformed input, which
// would otherwise escape the limits.
var errMalformed = errors.New("the object is not valid protobuf")

// message reads a protobuf message of struct type t.
func (c *cost) message(data []byte, t reflect.Type, isCustom bool, depth int) error {
	c.nesting += len(data) + depth*depth
	fields, keys := fieldsOf(t), map[protowire.Number]int{}
	for len(data) > 0 {
		number, value, rest, ok := nextField(data)
		if !ok {
			return errMalformed
		}
		data = rest
		field := fields.byNumber[number]
		switch {
		case isCustom && number == customFields:
			if err := c.json(value, nil); err != nil {
				return err
			}
		case field == nil:
		case field.Kind() == reflect.Slice && field.Elem().Kind() != reflect.Uint8:
			c.items++
		case field.Kind() == reflect.Map:
			keys[number]++
		}
		if err := c.check(keys[number]); err != nil {
			return err
		}
		if err := c.field(value, field, depth+1); err != nil {
			return err
		}
	}
	return nil
}

// field reads one occurrence of a protobuf field of type t, which is nil if unknown.
func (c *cost) field(data []byte, t reflect.Type, depth int) error {
	switch {
	case t == nil:
	case t == quantityType:
		return eachField(data, 1, func(text []byte) error { return checkQuantity(string(text)) })
	case t.Kind() == reflect.Map && child(t, "").Kind() == reflect.Struct:
		return eachField(data, 2, func(value []byte) error { return c.field(value, child(t, ""), depth) })
	case t.Kind() == reflect.Slice:
		return c.field(data, child(t, ""), depth)
	case t.Kind() == reflect.Struct:
		return c.message(data, t, false, depth)
	}
	return nil
}

// eachField calls visit for each occurrence of a field in a message whose fields are all length-delimited.
func eachField(data []byte, wanted protowire.Number, visit func(value []byte) error) error {
	for len(data) > 0 {
		number, value, rest, ok := nextField(data)
		if !ok || value == nil {
			return errMalformed
		}
		if data = rest; number == wanted {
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
