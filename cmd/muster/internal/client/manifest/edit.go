package manifest

import (
	"encoding/json"
	"fmt"
)

// Set sets a nested field, or removes it if value is nil. The other fields keep their exact values.
func (m *Manifest) Set(value any, path ...string) error {
	changed, err := withField(m.JSON, value, path)
	if err != nil {
		return fmt.Errorf("%s (%s): %w", m, m.From, err)
	}
	m.JSON = changed
	return nil
}

// Annotate sets an annotation.
func (m *Manifest) Annotate(key, value string) error {
	return m.Set(value, "metadata", "annotations", key)
}

func withField(raw json.RawMessage, value any, path []string) (json.RawMessage, error) {
	if len(path) == 0 {
		return json.Marshal(value)
	}
	object := map[string]json.RawMessage{}
	if raw != nil && string(raw) != "null" {
		if err := json.Unmarshal(raw, &object); err != nil {
			return nil, fmt.Errorf("cannot set %s, because its parent field is not a map", path[0])
		}
	}
	field, err := withField(object[path[0]], value, path[1:])
	if err != nil {
		return nil, err
	}
	object[path[0]] = field
	if len(path) == 1 && value == nil {
		delete(object, path[0])
	}
	return json.Marshal(object)
}
