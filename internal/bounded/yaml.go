package bounded

import (
	"bytes"
	"encoding/json"
	"regexp"
	"sync"

	goyaml "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

const (
	// maxYAML bounds a document in bytes, also with its aliases expanded. It equals the limit of a request body.
	maxYAML = 3 << 20
	// maxBodyNodes bounds the nodes of a request body. The nodes of a text inside an object, which is parsed again by
	// every reader, have the lower bound maxTextNodes.
	maxBodyNodes, maxTextNodes = 500_000, 100_000
)

// YAMLToJSON converts a request body to JSON. It returns JSON unchanged, because the YAML parser rejects valid escapes
// such as \/ and surrogate pairs.
func YAMLToJSON(data []byte) ([]byte, error) {
	if json.Valid(data) {
		return data, nil
	}
	if err := CheckYAML(data); err != nil {
		return nil, err
	}
	return yaml.YAMLToJSON(data)
}

// CheckYAML returns a LimitError if the first document of a request body is too expensive to convert to JSON. It may
// also return a syntax error.
func CheckYAML(data []byte) error { return checkYAML(data, maxBodyNodes) }

// ExpandedSize returns an upper bound of a request body's size with its YAML aliases expanded. It does not parse the body.
func ExpandedSize(data []byte) int {
	if mayHaveAliases(data) {
		return max(len(data), maxYAML)
	}
	return len(data)
}

// UnmarshalYAML decodes the first document of a text inside an object, by the JSON names of into's fields.
func UnmarshalYAML(data []byte, into any) error { return unmarshalYAML(data, into, yaml.Unmarshal) }

// UnmarshalYAMLStrict is UnmarshalYAML, and also rejects unknown and duplicate fields.
func UnmarshalYAMLStrict(data []byte, into any) error {
	return unmarshalYAML(data, into, yaml.UnmarshalStrict)
}

func unmarshalYAML(data []byte, into any, unmarshal func([]byte, any, ...yaml.JSONOpt) error) error {
	if err := checkYAML(data, maxTextNodes); err != nil {
		return err
	}
	// The library's own conversion follows into's type, and its errors are the more precise.
	if converted, err := yaml.YAMLToJSON(data); err == nil {
		if err := CheckJSON(converted, into); err != nil {
			return err
		}
	}
	return unmarshal(data, into)
}

// YAMLDecoder returns a decoder for all documents of a text inside an object, for types that have YAML tags. The limits
// apply to the documents together.
func YAMLDecoder(data []byte) (*goyaml.Decoder, error) {
	if err := checkYAMLText(data, maxTextNodes); err != nil {
		return nil, err
	}
	walk := yamlWalk{checksKeys: true}
	documents := goyaml.NewDecoder(bytes.NewReader(data))
	for {
		var document goyaml.Node
		if documents.Decode(&document) != nil { // The caller's decoder reports a syntax error.
			return goyaml.NewDecoder(bytes.NewReader(data)), nil
		}
		if _, err := walk.visit(&document); err != nil {
			return nil, err
		}
	}
}

func checkYAML(data []byte, maxNodes int) error {
	if err := checkYAMLText(data, maxNodes); err != nil {
		return err
	}
	if !mayHaveAliases(data) {
		return nil // The parser limits the nesting.
	}
	var document goyaml.Node
	if err := goyaml.Unmarshal(data, &document); err != nil {
		return err
	}
	_, err := new(yamlWalk).visit(&document)
	return err
}

// checkYAMLText checks what must be known before a parser builds its tree.
func checkYAMLText(data []byte, maxNodes int) error {
	if len(data) > maxYAML {
		return Exceeded("yaml: the text has more than %d bytes", maxYAML)
	}
	if countNodes(data) > maxNodes {
		return Exceeded("yaml: the text may have more than %d nodes, estimated from its punctuation; use JSON, or split the text", maxNodes)
	}
	// The parser copies a directive's prefix into every tag that uses it.
	tags := bytes.Count(data, []byte("!"))
	if tags*len(data) > maxYAML && tagDirective().Match(data) {
		return Exceeded("yaml: with its %%TAG directives, the text may expand to more than %d bytes", maxYAML)
	}
	return nil
}

// tagDirective also matches UTF-16, which the parser accepts.
var tagDirective = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`%\x00?T\x00?A\x00?G[\x00 \t]+!`) })

// countNodes returns an upper bound on the nodes of all documents. Every node but the first root needs an indicator. The
// count includes the punctuation in strings and comments, because only a second parser could tell it apart.
func countNodes(data []byte) int {
	nodes := 2 // a document and its root
	for i, b := range data {
		switch b {
		case ':', '?', ',', '{': // a key and a value
			nodes += 2
		case '[':
			nodes++
		case '-', '.': // a list item, or part of a document marker
			if !continuesWord(data[i+1:]) {
				nodes++
			}
		}
	}
	return nodes
}

func continuesWord(rest []byte) bool {
	if len(rest) == 0 {
		return false
	}
	letter := rest[0] | ('a' - 'A')
	return (letter >= 'a' && letter <= 'z') || (rest[0] >= '0' && rest[0] <= '9')
}
