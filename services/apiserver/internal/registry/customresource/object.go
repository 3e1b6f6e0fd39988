// Package customresource builds kinds from CRDs. All custom resources share one Go type, and the CRD's schema
// defines their content. Kubernetes' own packages apply the schemas, so that messages and corner cases match.
package customresource

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	kjson "sigs.k8s.io/json"

	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// Object is a custom resource.
type Object struct {
	metav1.TypeMeta
	metav1.ObjectMeta
	// Fields holds everything except the type and metadata, by JSON name.
	Fields map[string]any

	version *version
	pruned  []error
}

var _ registry.Unstructured = (*Object)(nil)

// Protobuf field numbers. The metadata has the same number as in built-in objects.
const (
	metadataField = 1
	fieldsField   = 2
	// versionField names the version that the object was stored in.
	versionField = 3
)

// Empty returns an empty object of the same kind.
func (o *Object) Empty() registry.Object { return o.version.newObject() }

// DeepCopyObject implements runtime.Object.
func (o *Object) DeepCopyObject() runtime.Object {
	out := &Object{TypeMeta: o.TypeMeta, Fields: runtime.DeepCopyJSON(o.Fields), version: o.version, pruned: o.pruned}
	o.ObjectMeta.DeepCopyInto(&out.ObjectMeta)
	return out
}

// Pruned returns an error for each field that a conversion returned, but that the object's version does not declare.
func (o *Object) Pruned() []error { return o.pruned }

// GetObjectKind implements runtime.Object.
func (o *Object) GetObjectKind() schema.ObjectKind { return &o.TypeMeta }

// Marshal encodes the object as it is stored: the metadata in protobuf, and the rest in JSON.
func (o *Object) Marshal() ([]byte, error) {
	meta, err := o.ObjectMeta.Marshal()
	if err != nil {
		return nil, err
	}
	out := protowire.AppendTag(nil, metadataField, protowire.BytesType)
	out = protowire.AppendBytes(out, meta)
	if len(o.Fields) > 0 {
		fields, err := json.Marshal(o.Fields)
		if err != nil {
			return nil, fmt.Errorf("encode %s %q: %w", o.Kind, o.Name, err)
		}
		out = protowire.AppendTag(out, fieldsField, protowire.BytesType)
		out = protowire.AppendBytes(out, fields)
	}
	out = protowire.AppendTag(out, versionField, protowire.BytesType)
	return protowire.AppendString(out, o.version.gvk.Version), nil
}

// Unmarshal decodes the output of Marshal into this object's version, and prunes and defaults it by the
// current schema. The zero Object has no schema, and keeps all fields. As in protobuf, repeated metadata is merged.
func (o *Object) Unmarshal(data []byte) error {
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return protowire.ParseError(n)
		}
		size := protowire.ConsumeFieldValue(number, kind, data[n:])
		if size < 0 {
			return protowire.ParseError(size)
		}
		value, _ := protowire.ConsumeBytes(data[n : n+size])
		data = data[n+size:]
		if kind != protowire.BytesType {
			continue
		}
		switch number {
		case metadataField:
			if err := o.ObjectMeta.Unmarshal(value); err != nil {
				return err
			}
		case fieldsField:
			o.Fields = map[string]any{}
			if err := kjson.UnmarshalCaseSensitivePreserveInts(value, &o.Fields); err != nil {
				return err
			}
		}
	}
	if o.Fields == nil {
		o.Fields = map[string]any{}
	}
	if o.version != nil {
		o.version.pruneAndDefault(o.Fields)
	}
	return nil
}

// MarshalJSON implements json.Marshaler.
func (o *Object) MarshalJSON() ([]byte, error) {
	all := maps.Clone(o.Fields)
	if all == nil {
		all = map[string]any{}
	}
	all["apiVersion"], all["kind"], all["metadata"] = o.APIVersion, o.Kind, &o.ObjectMeta
	return json.Marshal(all)
}

// UnmarshalJSON implements json.Unmarshaler.
func (o *Object) UnmarshalJSON(data []byte) error {
	_, err := o.ReadJSON(data, false)
	return err
}

// ReadJSON decodes a client's object and prunes unknown fields. If strict is true, it returns an error for
// each unknown or duplicate field.
func (o *Object) ReadJSON(data []byte, strict bool) (found []error, err error) {
	content := map[string]any{}
	if strict {
		found, err = kjson.UnmarshalStrict(data, &content)
	} else {
		err = kjson.UnmarshalCaseSensitivePreserveInts(data, &content)
	}
	if err != nil {
		return nil, err
	}
	more, err := o.SetContent(content, strict)
	return append(found, more...), err
}

// SetContent sets the object from a JSON map, and takes ownership of the map.
func (o *Object) SetContent(content map[string]any, strict bool) (found []error, err error) {
	unknown, err := o.version.read(content, &o.ObjectMeta, strict)
	if err != nil {
		return nil, err
	}
	for _, path := range unknown {
		found = append(found, fmt.Errorf("unknown field %q", path))
	}
	var ok, both bool
	o.APIVersion, ok = text(content["apiVersion"])
	if !ok {
		return found, errors.New("apiVersion must be a string")
	}
	o.Kind, both = text(content["kind"])
	if !both {
		return found, errors.New("kind must be a string")
	}
	delete(content, "apiVersion")
	delete(content, "kind")
	delete(content, "metadata")
	o.Fields = content
	return found, nil
}

func text(value any) (string, bool) {
	out, ok := value.(string)
	return out, ok || value == nil
}

// Content returns the whole object as a JSON map, which shares the values of Fields.
func (o *Object) Content() (map[string]any, error) {
	meta, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&o.ObjectMeta)
	if err != nil {
		return nil, fmt.Errorf("read metadata of %s %q: %w", o.Kind, o.Name, err)
	}
	out := maps.Clone(o.Fields)
	if out == nil {
		out = map[string]any{}
	}
	out["apiVersion"], out["kind"], out["metadata"] = o.APIVersion, o.Kind, meta
	return out, nil
}
