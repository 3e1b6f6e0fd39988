package manifest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	goyaml "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/internal/userfile"
)

// document is one YAML document, or a sequence of JSON objects.
type document struct {
	text []byte
	from int // the number of its first line
	// toJSON converts YAML.
	toJSON func([]byte) ([]byte, error)
}

// Parse returns the objects in the content of a file. Errors begin with name and the line.
func (s Source) Parse(raw []byte, name string) ([]Manifest, error) {
	text, err := userfile.Decode(raw, name)
	if err != nil {
		return nil, err
	}
	if recoverykey.In(text) {
		return nil, &recoverykey.Error{Path: name}
	}
	var out []Manifest
	for _, d := range documents(text) {
		d.toJSON = yaml.YAMLToJSONStrict
		if s.Lenient {
			d.toJSON = yaml.YAMLToJSON
		}
		some, err := d.read(name)
		if err != nil {
			return nil, err
		}
		out = append(out, some...)
	}
	return out, nil
}

// documents splits text at YAML's markers: --- starts a document and may be followed by content, and ... ends
// one. Neither can occur at the start of a line inside a document.
func documents(text []byte) []document {
	var out []document
	last, number := document{from: 1}, 0
	for line := range bytes.Lines(text) {
		number++
		begins, ends := hasMarker(line, "---"), hasMarker(line, "...")
		switch {
		case begins:
			out = append(out, last)
			last = document{from: number, text: []byte("\n")}
			if rest := bytes.TrimSpace(line[3:]); len(rest) > 0 {
				last.text = append([]byte("   "), line[3:]...)
			}
		case ends:
			out = append(out, last)
			last = document{from: number + 1}
		case line[0] == '%' && len(bytes.TrimSpace(last.text)) == 0: // a directive, such as %YAML 1.2
			last.text = append(last.text, '\n')
		default:
			last.text = append(last.text, line...)
		}
	}
	return append(out, last)
}

// hasMarker reports whether a line starts with a document marker followed by whitespace.
func hasMarker(line []byte, marker string) bool {
	rest, ok := bytes.CutPrefix(line, []byte(marker))
	return ok && (len(rest) == 0 || bytes.ContainsRune([]byte(" \t\n"), rune(rest[0])))
}

func (d document) read(name string) ([]Manifest, error) {
	if isJSON(d.text) {
		return d.readJSON(name)
	}
	return d.readYAML(name)
}

// isJSON reports whether raw starts with a valid JSON object. Anything else is treated as YAML.
func isJSON(raw []byte) bool {
	var object map[string]json.RawMessage
	return json.NewDecoder(bytes.NewReader(raw)).Decode(&object) == nil
}

// firstContentLine returns the number of a document's first line that is not blank or a comment.
func firstContentLine(document []byte, from int) int {
	for line := range bytes.Lines(document) {
		if trimmed := bytes.TrimSpace(line); len(trimmed) > 0 && trimmed[0] != '#' {
			break
		}
		from++
	}
	return from
}

func (d document) readYAML(name string) ([]Manifest, error) {
	raw, err := d.toJSON(d.text)
	if err != nil {
		return nil, d.yamlError(name)
	}
	if bytes.Equal(bytes.TrimSpace(raw), []byte("null")) {
		return nil, nil // only comments, or nothing
	}
	if d.hasTrailingContent() {
		return nil, fmt.Errorf("%s:%d: unexpected content after the object: start each object with a --- line", name, firstContentLine(d.text, d.from))
	}
	out, err := parse(raw, fmt.Sprintf("%s:%d", name, firstContentLine(d.text, d.from)))
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, userfile.HiddenKey(d.text, d.from))
	}
	return out, nil
}

// hasTrailingContent reports whether content follows an object in braces. The parser would drop it silently.
func (d document) hasTrailingContent() bool {
	begin := bytes.TrimSpace(afterComments(d.text))
	if !bytes.HasPrefix(begin, []byte("{")) {
		return false // a block-style object extends to the end of the document
	}
	var node goyaml.Node
	decoder := goyaml.NewDecoder(bytes.NewReader(begin))
	return decoder.Decode(&node) == nil && !errors.Is(decoder.Decode(&node), io.EOF)
}

// afterComments strips leading blank lines and comments.
func afterComments(text []byte) []byte {
	for line := range bytes.Lines(text) {
		if trimmed := bytes.TrimSpace(line); len(trimmed) > 0 && trimmed[0] != '#' {
			break
		}
		text = text[len(line):]
	}
	return text
}

// yamlError returns a document's parse error with its line number in the file.
func (d document) yamlError(name string) error {
	above := bytes.Repeat([]byte("\n"), d.from-1)
	_, err := d.toJSON(append(above, d.text...))
	if err == nil {
		return fmt.Errorf("%s:%d: invalid YAML", name, d.from)
	}
	at, text := userfile.SplitError(err, firstContentLine(d.text, d.from))
	return fmt.Errorf("%s:%d: invalid YAML: %s%s", name, at, text, userfile.Cause(d.text, d.from, at))
}

// readJSON reads a sequence of JSON objects.
func (d document) readJSON(name string) ([]Manifest, error) {
	var out []Manifest
	decoder := json.NewDecoder(bytes.NewReader(d.text))
	for {
		begin := int(decoder.InputOffset())
		var object json.RawMessage
		err := decoder.Decode(&object)
		if errors.Is(err, io.EOF) {
			return out, nil
		}
		blank := len(d.text[begin:]) - len(bytes.TrimSpace(d.text[begin:]))
		from := fmt.Sprintf("%s:%d", name, d.from+bytes.Count(d.text[:min(begin+blank, len(d.text))], []byte("\n")))
		if err != nil {
			return nil, fmt.Errorf("%s: invalid JSON: %w", from, err)
		}
		some, err := parse(object, from)
		if err != nil {
			return nil, err
		}
		out = append(out, some...)
	}
}
