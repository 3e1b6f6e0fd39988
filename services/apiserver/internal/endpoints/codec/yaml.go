package codec

import (
	"bytes"
	"encoding/json"

	kjson "sigs.k8s.io/json"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/internal/bounded"
)

// ToJSON converts YAML to JSON, and returns JSON unchanged.
func ToJSON(data []byte) ([]byte, error) { return bounded.YAMLToJSON(data) }

// ExpandedSize returns an upper bound of a YAML document's size with its aliases expanded, without parsing it.
func ExpandedSize(data []byte) int {
	if bytes.ContainsRune(data, '&') && bytes.ContainsRune(data, '*') && !json.Valid(data) {
		return max(len(data), maxCopyBytes)
	}
	return len(data)
}

// Duplicates returns an error if a document that ToJSON accepted has a key twice.
func Duplicates(data []byte) error {
	if json.Valid(data) {
		if found, err := kjson.UnmarshalStrict(data, new(any)); err != nil || len(found) == 0 {
			return err
		}
		// Kubernetes reports duplicates in the words of the YAML parser.
	}
	return yaml.UnmarshalStrict(data, new(map[string]any))
}
