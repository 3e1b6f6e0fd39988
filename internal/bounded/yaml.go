package bounded

import (
	"bytes"
	"encoding/json"

	goyaml "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

// maxExpanded bounds a YAML document with its aliases expanded, in bytes. It equals the limit of a request body.
const maxExpanded = 3 << 20

// YAMLToJSON converts YAML to JSON. It returns JSON unchanged, because the YAML parser rejects valid escapes such
// as \/ and surrogate pairs.
func YAMLToJSON(data []byte) ([]byte, error) {
	if json.Valid(data) {
		return data, nil
	}
	if err := CheckYAML(data); err != nil {
		return nil, err
	}
	return yaml.YAMLToJSON(data)
}

// CheckYAML returns a LimitError if a document is too expensive to parse. It may also return a syntax error.
func CheckYAML(data []byte) error { return checkAliases(data) }

// checkAliases measures a document without expanding its aliases. The parser limits only the number of
// aliased nodes, not their size.
func checkAliases(data []byte) error {
	if !bytes.ContainsRune(data, '&') || !bytes.ContainsRune(data, '*') {
		return nil
	}
	var document goyaml.Node
	if err := goyaml.Unmarshal(data, &document); err != nil {
		return err
	}
	if expandedSize(&document, map[*goyaml.Node]int{}) > maxExpanded {
		return tooLarge("yaml: document contains excessive aliasing: it expands to more than %d bytes", maxExpanded)
	}
	return nil
}

// expandedSize returns the size of a node, or a number above maxExpanded. anchors holds the sizes of anchored nodes.
func expandedSize(node *goyaml.Node, anchors map[*goyaml.Node]int) int {
	if node.Kind == goyaml.AliasNode {
		return anchors[node.Alias] // 0 for an anchor that contains itself, which the conversion rejects
	}
	size := 1 + len(node.Value)
	for _, child := range node.Content {
		if size += expandedSize(child, anchors); size > maxExpanded {
			break
		}
	}
	if node.Anchor != "" {
		anchors[node] = size
	}
	return size
}
