// Package wire reads and changes the fields of protobuf-encoded objects without decoding the objects.
package wire

import (
	"encoding/binary"
	"errors"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
)

// The field of every Kubernetes object that holds its ObjectMeta, and fields of ObjectMeta.
const (
	Metadata = 1

	Name              = 1
	Namespace         = 3
	UID               = 5
	ResourceVersion   = 6
	CreationTimestamp = 8
	DeletionTimestamp = 9
	Labels            = 11
	OwnerReferences   = 13
	ManagedFields     = 17
)

// Field returns the first string or message at a path of field numbers, or nil if there is none. The result
// aliases the message.
func Field(message []byte, path ...protowire.Number) ([]byte, error) {
	for len(path) > 0 {
		if len(message) == 0 {
			return nil, nil
		}
		number, kind, size := protowire.ConsumeField(message)
		switch {
		case size < 0:
			return nil, protowire.ParseError(size)
		case number == path[0] && kind == protowire.BytesType:
			message, path = contents(message), path[1:]
		default:
			message = message[size:]
		}
	}
	return message, nil
}

// EachLabel calls visit for each label of an encoded object. The arguments alias the object.
func EachLabel(object []byte, visit func(key, value []byte)) error {
	const keyField, valueField = 1, 2
	rest, err := Field(object, Metadata)
	if err != nil {
		return err
	}
	for len(rest) > 0 {
		number, kind, size := protowire.ConsumeField(rest)
		if size < 0 {
			return protowire.ParseError(size)
		}
		if number == Labels && kind == protowire.BytesType {
			key, keyErr := Field(contents(rest), keyField)
			value, valueErr := Field(contents(rest), valueField)
			if err := errors.Join(keyErr, valueErr); err != nil {
				return err
			}
			visit(key, value)
		}
		rest = rest[size:]
	}
	return nil
}

// contents returns the value of the valid length-delimited field at the start of a message.
func contents(message []byte) []byte {
	_, _, tag := protowire.ConsumeTag(message)
	value, _ := protowire.ConsumeBytes(message[tag:])
	return value
}

// Mask selects the fields of a message by number. A nil Mask drops a field, and an empty Mask keeps all of it.
type Mask []Mask

// truncated is an incomplete tag, which every decoder rejects.
const truncated = 0x80

// Append appends the selected fields of a message to a buffer. If the message is malformed, so is the result.
func (m Mask) Append(to, message []byte) []byte {
	for len(message) > 0 {
		number, kind, size := protowire.ConsumeField(message)
		switch {
		case size < 0:
			return append(to, truncated)
		case int(number) >= len(m) || m[number] == nil:
		case len(m[number]) == 0 || kind != protowire.BytesType:
			to = append(to, message[:size]...)
		default:
			to = protowire.AppendTag(to, number, kind)
			start := len(to)
			to = m[number].Append(to, contents(message))
			var length [binary.MaxVarintLen64]byte
			to = slices.Insert(to, start, protowire.AppendVarint(length[:0], uint64(len(to)-start))...)
		}
		message = message[size:]
	}
	return to
}

// DropManagedFields removes metadata.managedFields in place, and returns the shortened object. The encoding must
// begin with the metadata, as that of a stored object does.
func DropManagedFields(object []byte) []byte {
	number, kind, end := protowire.ConsumeField(object)
	if end < 0 || number != Metadata || kind != protowire.BytesType {
		return object
	}
	rest := contents(object)
	kept := rest[:0]
	for len(rest) > 0 {
		number, _, size := protowire.ConsumeField(rest)
		if size < 0 {
			size = len(rest)
		}
		if number != ManagedFields {
			kept = append(kept, rest[:size]...)
		}
		rest = rest[size:]
	}
	// The new length is no longer than the old one, so it does not overwrite the kept fields.
	out := protowire.AppendBytes(protowire.AppendTag(object[:0], Metadata, kind), kept)
	return append(out, object[end:]...)
}
