package project

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"go.yaml.in/yaml/v3"
	strict "go.yaml.in/yaml/v4"

	"github.com/musterhq/muster/internal/userfile"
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

// parse returns the top nodes of a Compose file's documents, with their original positions. Each parser accepts some
// syntax that the other rejects: only compose-go's reads the question mark in [curl, URL?full=1].
func parse(text []byte, name string) ([]*yaml.Node, error) {
	tops, rejection := userfile.Documents(text, name)
	if rejection == nil {
		return tops, nil
	}
	converted := map[*strict.Node]*yaml.Node{}
	decoder := strict.NewDecoder(bytes.NewReader(text))
	for {
		var document strict.Node
		err := decoder.Decode(&document)
		if errors.Is(err, io.EOF) {
			return tops, nil
		}
		if err != nil {
			return nil, rejection
		}
		if top := document.Content[0]; top.Tag != "!!null" {
			tops = append(tops, convert(top, converted))
		}
	}
}

// convert converts each node once, so that aliases keep their targets.
func convert(from *strict.Node, converted map[*strict.Node]*yaml.Node) *yaml.Node {
	if from == nil || converted[from] != nil {
		return converted[from]
	}
	to := &yaml.Node{Kind: yaml.Kind(from.Kind), Style: yaml.Style(from.Style), Tag: from.Tag, Value: from.Value, Line: from.Line, Column: from.Column}
	converted[from] = to
	if from.Anchor != "" {
		to.Anchor = fmt.Sprint("anchor", len(converted)) // The encoder rejects a name such as a.b.
	}
	to.Alias = convert(from.Alias, converted)
	if to.Alias != nil {
		to.Value = to.Alias.Anchor
	}
	for _, child := range from.Content {
		to.Content = append(to.Content, convert(child, converted))
	}
	return to
}
