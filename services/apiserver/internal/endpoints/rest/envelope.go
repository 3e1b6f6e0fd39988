package rest

import (
	"google.golang.org/protobuf/encoding/protowire"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
)

// Kubernetes' protobuf envelope is a magic number and a runtime.Unknown, whose last two fields are empty.
const envelopeMagic, envelopeEnd = "k8s\x00", "\x1a\x00\x22\x00"

// appendFieldStart appends the tag and the length of a protobuf field whose content follows.
func appendFieldStart(to []byte, number protowire.Number, size int) []byte {
	return protowire.AppendVarint(protowire.AppendTag(to, number, protowire.BytesType), uint64(size))
}

func appendStringField(to []byte, number protowire.Number, value string) []byte {
	return append(appendFieldStart(to, number, len(value)), value...)
}

// fieldSize returns the encoded size of a field with a one-byte tag.
func fieldSize(content int) int { return 1 + protowire.SizeBytes(content) }

// appendEnvelopeStart appends the part of the envelope that precedes an encoded object of the given size.
func appendEnvelopeStart(to []byte, gvk schema.GroupVersionKind, size int) []byte {
	apiVersion, kind := gvk.ToAPIVersionAndKind()
	to = appendFieldStart(append(to, envelopeMagic...), 1, fieldSize(len(apiVersion))+fieldSize(len(kind)))
	to = appendStringField(appendStringField(to, 1, apiVersion), 2, kind)
	return appendFieldStart(to, 2, size)
}

// appendEnvelope appends an encoded object in its envelope.
func appendEnvelope(to []byte, gvk schema.GroupVersionKind, raw []byte) []byte {
	return append(append(appendEnvelopeStart(to, gvk, len(raw)), raw...), envelopeEnd...)
}

// appendStoredEnvelope is appendEnvelope without an intermediate copy of the object.
func appendStoredEnvelope(to []byte, o objects.Stored) []byte {
	size, known := o.Sized()
	if !known {
		return appendEnvelope(to, o.GVK, o.Protobuf())
	}
	return append(o.AppendProtobuf(appendEnvelopeStart(to, o.GVK, size)), envelopeEnd...)
}
