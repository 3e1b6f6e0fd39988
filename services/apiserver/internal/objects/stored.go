package objects

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/transcode"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
	"github.com/musterhq/muster/services/apiserver/internal/wire"
)

// Stored is an object as the state holds it: its encoding and its revision. The revision is zero for an
// object that was never stored, as in a dry run.
type Stored struct {
	// GVK of the object.
	GVK schema.GroupVersionKind
	// Type is the protobuf message name.
	Type string
	// Value is the protobuf encoding without resourceVersion, and must not be modified. It is nil in lists,
	// whose objects are unpacked one at a time as they are written.
	Value []byte
	// Revision is the resourceVersion.
	Revision uint64

	newObject func() registry.Object
	entry     *state.Entry   // nil when the value did not come from the state
	seenAs    *registry.Kind // the requested version, if it differs from that of Value
	defined   bool           // a custom resource, whose JSON depends on the CRD
	// wanted is the requested version, if a webhook must convert the object first.
	wanted *registry.Kind
	// asJSON writes Value as JSON; nil uses the Go type.
	asJSON func(to, stored []byte, gvk schema.GroupVersionKind, resourceVersion string) ([]byte, error)
}

func storedEntry(k *registry.Kind, e *state.Entry) Stored {
	o := storedValue(k, e.Value(), e.ModRevision)
	o.entry = e
	return o
}

// CreateRevision returns the revision at which an object that was read from the state was created.
func (s Stored) CreateRevision() uint64 { return s.entry.CreateRevision }

// listedEntry is storedEntry for objects of a list. Their values are unpacked one by one.
func listedEntry(k *registry.Kind, e *state.Entry) Stored {
	if k.Conversion != nil { // Only the value has its version.
		o := storedEntry(k, e)
		o.Value = nil
		return o
	}
	o := storedValue(k, nil, e.ModRevision)
	o.entry = e
	return o
}

// value returns Value, also in lists.
func (s Stored) value() []byte {
	if s.Value == nil && s.entry != nil {
		return s.entry.Value()
	}
	return s.Value
}

// storedValue wraps a stored value as an object of the kind.
func storedValue(k *registry.Kind, value []byte, revision uint64) Stored {
	if k.Conversion != nil {
		if in := k.Conversion.Of(value); in.GVK != k.GVK {
			o := valueOf(in, value, revision)
			o.wanted = k
			return o
		}
	}
	return valueOf(k, value, revision)
}

func valueOf(k *registry.Kind, value []byte, revision uint64) Stored {
	o := Stored{GVK: k.GVK, Type: k.Type, Value: value, Revision: revision, newObject: k.New, defined: k.DefinedBy != ""}
	if k.Stored != nil {
		o.seenAs = k
		if !o.defined { // A custom resource has the same Go type in all versions.
			o.newObject = k.Stored.Kind.New
		}
	} else if revision == 0 || revision > k.Since {
		o.asJSON = k.AppendJSON
	}
	return o
}

// ResourceVersion is the revision as clients see it.
func (s Stored) ResourceVersion() string {
	if s.Revision == 0 {
		return ""
	}
	return strconv.FormatUint(s.Revision, 10)
}

// Protobuf returns the encoding with its resourceVersion. It decodes the object only to convert it.
func (s Stored) Protobuf() []byte {
	if s.seenAs == nil && s.Revision == 0 {
		return s.value()
	}
	return s.AppendProtobuf(make([]byte, 0, s.protobufSize()))
}

// Transcodes reports whether the object is written as JSON or protobuf without being decoded.
func (s Stored) Transcodes() bool { return s.seenAs == nil && (!s.defined || s.asJSON != nil) }

// Size returns the length of the stored value, without unpacking it.
func (s Stored) Size() int {
	if s.Value == nil && s.entry != nil {
		return s.entry.Size()
	}
	return len(s.Value)
}

// MetadataSize is Size for the metadata alone.
func (s Stored) MetadataSize() int {
	if s.Value == nil && s.entry != nil {
		return s.entry.Layout().Metadata
	}
	return len(metadataPrefix(s.Value))
}

// Sized returns the length of the protobuf encoding, and whether it is known without encoding.
func (s Stored) Sized() (size int, ok bool) { return s.protobufSize(), s.seenAs == nil }

func (s Stored) protobufSize() int {
	switch {
	case s.Revision == 0:
		return len(s.value())
	case s.Value == nil && s.entry != nil:
		return s.entry.Layout().Size(s.Revision)
	}
	return wire.LayoutOf(s.Value).Size(s.Revision)
}

// AppendProtobuf appends the result of Protobuf to a buffer.
func (s Stored) AppendProtobuf(to []byte) []byte {
	start := len(to)
	switch {
	case s.seenAs != nil:
		return append(to, s.encodeProtobuf()...)
	case s.Value == nil && s.entry != nil:
		to = s.entry.AppendValue(to)
	default:
		to = append(to, s.Value...)
	}
	if s.Revision == 0 {
		return to
	}
	return wire.SetResourceVersion(to, start, s.Revision)
}

// Metadata returns the encoding of the metadata alone, with its resourceVersion, as
// PartialObjectMetadata has it.
func (s Stored) Metadata() []byte {
	if s.seenAs != nil { // Versions of a kind may differ in their annotations.
		return metadataPrefix(s.Protobuf()) // includes the resourceVersion
	}
	s.Value = metadataPrefix(s.value())
	return s.Protobuf()
}

// AppendMetadata appends the result of Metadata to a buffer, in which it unpacks the whole object.
func (s Stored) AppendMetadata(to []byte) []byte {
	start := len(to)
	to = s.AppendProtobuf(to)
	return to[:start+len(metadataPrefix(to[start:]))]
}

// metadataPrefix returns the first field of an encoded object. The encoder writes the metadata first, and
// once.
func metadataPrefix(value []byte) []byte {
	number, kind, n := protowire.ConsumeTag(value)
	if n < 0 || number != wire.Metadata {
		return nil
	}
	m := protowire.ConsumeFieldValue(number, kind, value[n:])
	return value[:n+max(m, 0)]
}

// Decode returns the object, which the caller may modify.
func (s Stored) Decode() (registry.Object, error) {
	obj := s.newObject()
	if err := obj.Unmarshal(s.value()); err != nil {
		return nil, fmt.Errorf("decode stored %s: %w", s.GVK.Kind, err)
	}
	registry.SetNestedTypes(obj)
	if s.seenAs != nil {
		obj = s.seenAs.FromStored(obj)
	}
	obj.GetObjectKind().SetGroupVersionKind(s.GVK)
	obj.SetResourceVersion(s.ResourceVersion())
	return obj, nil
}

// Meta decodes the metadata alone.
func (s Stored) Meta() (*metav1.ObjectMeta, error) {
	if s.seenAs != nil { // Versions of a kind may differ in their annotations.
		obj, err := s.Decode()
		if err != nil {
			return nil, err
		}
		return obj.(metav1.ObjectMetaAccessor).GetObjectMeta().(*metav1.ObjectMeta), nil
	}
	meta, err := decodeMeta(s.value())
	if err != nil {
		return nil, fmt.Errorf("decode metadata of stored %s: %w", s.GVK.Kind, err)
	}
	meta.ResourceVersion = s.ResourceVersion()
	return meta, nil
}

func decodeMeta(value []byte) (*metav1.ObjectMeta, error) {
	meta := &metav1.ObjectMeta{}
	raw, err := wire.Field(value, wire.Metadata)
	if err != nil {
		return nil, err
	}
	return meta, meta.Unmarshal(raw)
}

// typeName derives the protobuf message name from the Go type, as Kubernetes'
// generators do: package path and name.
func typeName(obj registry.Object) string {
	t := reflect.TypeOf(obj).Elem()
	return strings.ReplaceAll(t.PkgPath(), "/", ".") + "." + t.Name()
}

// unpacked pools the buffers for values that are being transcoded.
var unpacked = sync.Pool{New: func() any { return new([]byte) }}

// AppendJSON appends the object's JSON encoding, almost always without decoding the object.
func (s Stored) AppendJSON(to []byte) ([]byte, error) {
	if write := s.directly(); write != nil {
		raw := s.Value
		if raw == nil && s.entry != nil {
			buffer := unpacked.Get().(*[]byte)
			defer unpacked.Put(buffer)
			*buffer = s.entry.AppendValue((*buffer)[:0])
			raw = *buffer
		}
		if out, err := write(to, raw, s.GVK, s.ResourceVersion()); err == nil {
			return out, nil
		}
	}
	obj, err := s.Decode()
	if err != nil {
		return to, err
	}
	out, err := json.Marshal(obj)
	if err != nil {
		return to, fmt.Errorf("encode stored %s: %w", s.GVK.Kind, err)
	}
	return append(to, out...), nil
}

// directly returns the function that transcodes the stored value to JSON, or nil if the value must be
// decoded.
func (s Stored) directly() func(to, stored []byte, gvk schema.GroupVersionKind, resourceVersion string) ([]byte, error) {
	if s.seenAs != nil || s.newObject == nil {
		return nil
	}
	if s.asJSON != nil {
		return s.asJSON
	}
	m, err := transcode.Named(s.Type, s.newObject)
	if err != nil {
		return nil
	}
	return m.Append
}

// AppendItem appends the object as a list item. As in Kubernetes, only custom resources keep their kind
// there.
func (s Stored) AppendItem(to []byte) ([]byte, error) {
	if !s.defined {
		s.GVK = schema.GroupVersionKind{}
	}
	return s.AppendJSON(to)
}

// Unstored wraps an object that is not in the state, such as a bookmark.
func Unstored(k *registry.Kind, value []byte, revision uint64) Stored {
	return Stored{GVK: k.GVK, Type: k.Type, Value: value, Revision: revision, newObject: k.New}
}
