package redeploy

import (
	"encoding/json"
	"errors"
	"maps"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// EncodeStringData moves a Secret's stringData to data. Server-side apply never removes a key that came from stringData.
func EncodeStringData(m *manifest.Manifest) error {
	if m.Group != "" || m.Kind != "Secret" {
		return nil
	}
	var secret struct {
		Data       map[string]any
		StringData map[string]string
	}
	if err := json.Unmarshal(m.JSON, &secret); err != nil || len(secret.StringData) == 0 {
		return nil // The server reports invalid values.
	}
	data := map[string]any{}
	maps.Copy(data, secret.Data)
	for key, value := range secret.StringData {
		data[key] = []byte(value)
	}
	return errors.Join(m.Set(data, "data"), m.Set(nil, "stringData"))
}
