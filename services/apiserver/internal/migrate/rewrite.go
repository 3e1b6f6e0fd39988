package migrate

import (
	"bytes"
	"context"
	"encoding/json"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// rewrite converts the entries of a resource that contain a text. An empty namespace stands for all. convert returns
// the new value, or nil for an entry that is up to date or cannot be decoded.
func (c Cluster) rewrite(ctx context.Context, resource, namespace, text string, convert func(value []byte) []byte) error {
	writes := batch{cluster: c}
	wanted := []byte(text)
	for e := range c.View.List(resource, namespace) {
		value := e.Value()
		if !bytes.Contains(value, wanted) {
			continue
		}
		converted := convert(value)
		if converted == nil {
			continue
		}
		if err := writes.add(ctx, replace(e, converted)); err != nil {
			return err
		}
	}
	return writes.flush(ctx)
}

// storedObject is a pointer to an API object that is stored as protobuf.
type storedObject[T any] interface {
	*T
	metav1.Object
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

// inObject returns a conversion for rewrite that edits an API object. edit reports whether it has changed the object.
func inObject[T any, P storedObject[T]](edit func(P) bool) func([]byte) []byte {
	return func(value []byte) []byte {
		obj := P(new(T))
		if obj.Unmarshal(value) != nil || !edit(obj) {
			return nil
		}
		converted, err := obj.Marshal()
		if err != nil {
			return nil
		}
		return converted
	}
}

// inAnnotation is like inObject for a conversion of one annotation's value.
func inAnnotation[T any, P storedObject[T]](key string, convert func([]byte) []byte) func([]byte) []byte {
	return inObject(func(obj P) bool {
		annotations := obj.GetAnnotations()
		converted := convert([]byte(annotations[key]))
		if converted == nil {
			return false
		}
		annotations[key] = string(converted)
		return true
	})
}

// inJSON is like inObject for a JSON object.
func inJSON(edit func(fields) bool) func([]byte) []byte {
	return func(value []byte) []byte {
		var f fields
		if json.Unmarshal(value, &f) != nil || f == nil || !edit(f) {
			return nil
		}
		converted, _ := json.Marshal(f) // All values are valid JSON.
		return converted
	}
}

// fields is a JSON object. The fields that a step does not set keep their values.
type fields map[string]json.RawMessage

// fieldOf returns a field, or the zero value if the field is missing or has another type.
func fieldOf[T any](f fields, name string) T {
	var value, zero T
	if json.Unmarshal(f[name], &value) != nil {
		return zero
	}
	return value
}

func (f fields) text(name string) string { return fieldOf[string](f, name) }

func (f fields) has(name string) bool { return f[name] != nil }

func (f fields) set(name string, value any) {
	f[name], _ = json.Marshal(value) // The steps use only types that can be encoded.
}
