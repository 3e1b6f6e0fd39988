package record

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// Field numbers of OwnerReference.
const (
	ownerKindField       = 1
	ownerNameField       = 3
	ownerUIDField        = 4
	ownerControllerField = 6
)

// field is the first field of a message.
type field struct {
	number protowire.Number // 0 at the end, or if the message is malformed
	value  []byte           // without tag and length
	rest   []byte           // the fields after it
}

func first(message []byte) field {
	number, kind, n := protowire.ConsumeTag(message)
	if n < 0 {
		return field{}
	}
	message = message[n:]
	if kind == protowire.BytesType {
		if value, n := protowire.ConsumeBytes(message); n >= 0 {
			return field{number, value, message[n:]}
		}
	} else {
		n = protowire.ConsumeFieldValue(number, kind, message)
		if n >= 0 {
			return field{number, message[:n], message[n:]}
		}
	}
	return field{}
}

// find returns the value at a path of field numbers, or nil.
func find(message []byte, path ...protowire.Number) []byte {
	for _, number := range path {
		f := first(message)
		for f.number != 0 && f.number != number {
			f = first(f.rest)
		}
		message = f.value
	}
	return message
}

// reference identifies an object in the same namespace. Its fields alias an encoded object.
type reference struct{ kind, name, uid []byte }

// involvedIn returns the object that an encoded Event is about.
func involvedIn(event []byte) reference {
	const involvedObjectField, kindField, nameField, uidField = 2, 1, 3, 4
	involved := find(event, involvedObjectField)
	return reference{find(involved, kindField), find(involved, nameField), find(involved, uidField)}
}

// object is an encoded object, split without decoding it. The state's encoding is canonical: the metadata
// comes first, and ends with the managed fields.
type object struct {
	value       []byte
	meta        []byte // without the managed fields
	body        []byte // the fields after the metadata
	uid         []byte
	terminating bool
	owners      [][]byte  // UIDs
	controller  reference // zero without one
	buffer      []byte    // of unmanaged
}

// parse replaces the object. An empty value is no object.
func (o *object) parse(value []byte) {
	meta := first(value)
	*o = object{value: value, meta: meta.value, body: meta.rest, owners: o.owners[:0], buffer: o.buffer}
	for rest := o.meta; ; {
		f := first(rest)
		switch f.number {
		case 0, wire.ManagedFields:
			o.meta = o.meta[:len(o.meta)-len(rest)]
			return
		case wire.UID:
			o.uid = f.value
		case wire.DeletionTimestamp:
			o.terminating = true
		case wire.OwnerReferences:
			uid := find(f.value, ownerUIDField)
			o.owners = append(o.owners, uid)
			if bytes.Equal(find(f.value, ownerControllerField), []byte{1}) {
				o.controller = reference{find(f.value, ownerKindField), find(f.value, ownerNameField), uid}
			}
		}
		rest = f.rest
	}
}

func (o *object) controlled() bool { return o.controller.uid != nil }

// unmanaged returns the object without its managed fields.
func (o *object) unmanaged() []byte {
	head := protowire.AppendTag(o.buffer[:0], wire.Metadata, protowire.BytesType)
	o.buffer = append(protowire.AppendBytes(head, o.meta), o.body...)
	return o.buffer
}

// equalWithout reports whether two messages are equal except for one field.
func equalWithout(a, b []byte, except protowire.Number) bool {
	for x, y := first(a), first(b); ; x, y = first(x.rest), first(y.rest) {
		if except != 0 && x.number == except {
			x = first(x.rest)
		}
		if except != 0 && y.number == except {
			y = first(y.rest)
		}
		if x.number != y.number || !bytes.Equal(x.value, y.value) {
			return false
		}
		if x.number == 0 {
			return true
		}
	}
}
