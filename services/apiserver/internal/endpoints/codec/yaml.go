package codec

import (
	"encoding/json"

	kjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/bounded"
)

// ToJSON converts YAML to JSON, and returns JSON unchanged.
func ToJSON(data []byte) ([]byte, error) { return bounded.YAMLToJSON(data) }

// Duplicates returns an error if a document that ToJSON accepted has a key twice.
func Duplicates(data []byte) error {
	if json.Valid(data) {
		found, err := kjson.UnmarshalStrict(data, new(any))
		if err != nil || len(found) == 0 {
			return err
		}
		if bounded.CheckYAML(data) != nil {
			return found[0]
		}
		// Kubernetes reports duplicates in the words of the YAML parser.
	}
	return yaml.UnmarshalStrict(data, new(map[string]any))
}
