package bounded

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"

	"k8s.io/apimachinery/pkg/runtime"
)

// UnmarshalJSON is json.Unmarshal within the limits of an object. After a LimitError, into is unchanged.
func UnmarshalJSON(data []byte, into any) error {
	if err := CheckJSON(data, into); err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// UnmarshalStoredJSON is UnmarshalJSON for raw JSON that the limits of its stored object have covered, unless the object is
// older than those limits. It checks only the quantities, which that object's type does not identify.
func UnmarshalStoredJSON(data []byte, into any) error {
	m := meter{limits: unlimited()}
	if err := m.json(data, typeOf(into)); err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}

// FromUnstructured converts decoded JSON that no limit has covered to a Go type.
func FromUnstructured(content map[string]any, into any) error {
	data, err := json.Marshal(content)
	if err != nil {
		return err
	}
	if err := CheckJSON(data, into); err != nil {
		return err
	}
	return runtime.DefaultUnstructuredConverter.FromUnstructured(content, into)
}

// UnmarshalJSONStrict is UnmarshalJSON, and also rejects unknown fields.
func UnmarshalJSONStrict(data []byte, into any) error {
	if err := CheckJSON(data, into); err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(into); err != nil {
		return err
	}
	if _, err := decoder.Token(); !errors.Is(err, io.EOF) {
		return errors.New("text follows the object")
	}
	return nil
}
