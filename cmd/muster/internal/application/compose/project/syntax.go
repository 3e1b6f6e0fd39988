package project

import (
	"bytes"
	"errors"
	"io"

	"go.yaml.in/yaml/v3"
	strict "go.yaml.in/yaml/v4"
)

// conform returns a Compose file in a syntax that compose-go's parser accepts. That parser rejects some deviations from
// YAML 1.2 that Docker Compose accepts up to v5.7.0, such as the lone dash in [wget, -O, -, URL]. conform changes only
// a file with such a deviation, and leaves other mistakes to the caller.
func conform(text []byte) []byte {
	if isStrictYAML(text) {
		return text
	}
	var rewritten bytes.Buffer
	encoder := yaml.NewEncoder(&rewritten)
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var document yaml.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			return text
		}
		simplify(&document)
		if err := encoder.Encode(&document); err != nil {
			return text
		}
	}
	if err := encoder.Close(); err != nil {
		return text
	}
	return rewritten.Bytes()
}

func isStrictYAML(text []byte) bool {
	decoder := strict.NewDecoder(bytes.NewReader(text))
	for {
		err := decoder.Decode(new(strict.Node))
		if err != nil {
			return errors.Is(err, io.EOF)
		}
	}
}

// simplify selects the styles in which the encoder keeps every value. In other styles, it adds lines to some folded
// strings, and turns the null of {key: } into an empty string.
func simplify(node *yaml.Node) {
	node.HeadComment = ""
	node.LineComment = ""
	node.FootComment = ""
	node.Style &^= yaml.FlowStyle
	if node.Tag == "!!str" || node.Style&(yaml.LiteralStyle|yaml.FoldedStyle) != 0 {
		node.Style = yaml.DoubleQuotedStyle
	}
	for _, child := range node.Content {
		simplify(child)
	}
}
