package userfile

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"
	"strings"

	goyaml "go.yaml.in/yaml/v3"
	"sigs.k8s.io/yaml"
)

var (
	// emptyDocuments matches the blank lines, comments and document markers before the first content.
	emptyDocuments = regexp.MustCompile(`\A(?:(?:---|\.\.\.)?(?:[ \t]*|[ \t]+#.*)\n|#.*\n)*`)

	// These match the errors of the YAML and JSON libraries.
	errorLine    = regexp.MustCompile(`(?s)^.*?line (\d+): `)
	unknownField = regexp.MustCompile(`unknown field "([^"]*)"`)
	duplicateKey = regexp.MustCompile(`key "([^"]*)" already set`)
	wrongType    = regexp.MustCompile(`cannot unmarshal .* into Go (?:struct field (\S*)|value) of type (\S+)`)
	badDuration  = regexp.MustCompile(`time: .*duration "([^"]*)"`)
)

// yamlRemedies adds advice to the YAML parser's most cryptic errors.
var yamlRemedies = []struct{ says, remedy string }{
	{"could not find expected ':'", `write each setting as "key: value" on one line`},
	{"mapping values are not allowed", "write one key per line, with a space after the colon; quote a value that contains a colon and a space"},
	{"cannot start any token", "use spaces instead of tabs, and put a value with special characters in quotes"},
	{"did not find expected <document start>", "do not indent top-level keys"},
	{"did not find expected key", "do not indent top-level keys, and indent the keys of one map equally"},
	{"unknown escape character", "put a value with backslashes in single quotes"},
	{"unexpected end of stream", "close the quote"},
	{"did not find expected ',' or", "separate the items with commas, and close the bracket"},
}

// SkipEmptyDocuments blanks the empty YAML documents at the start, for parsers that read only the first document.
// The line numbers stay the same.
func SkipEmptyDocuments(text []byte) []byte {
	empty := emptyDocuments.Find(text)
	return append(bytes.Repeat([]byte("\n"), bytes.Count(empty, []byte("\n"))), text[len(empty):]...)
}

// Documents returns the top nodes of the YAML documents that are not empty.
func Documents(text []byte, name string) (tops []*goyaml.Node, err error) {
	decoder := goyaml.NewDecoder(bytes.NewReader(SkipEmptyDocuments(text)))
	for {
		var document goyaml.Node
		if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
			return tops, nil
		} else if err != nil {
			return nil, syntaxError(text, name, err)
		}
		if top := document.Content[0]; top.Tag != "!!null" {
			tops = append(tops, top)
		}
	}
}

// SplitError separates a YAML parser's error into its line number, which defaults to fallback, and its message.
func SplitError(err error, fallback int) (line int, message string) {
	message = strings.TrimPrefix(err.Error(), "yaml: ")
	found := errorLine.FindStringSubmatch(message)
	if found == nil {
		return fallback, message
	}
	line, _ = strconv.Atoi(found[1])
	return line, message[len(found[0]):]
}

func syntaxError(text []byte, name string, err error) error {
	line, message := SplitError(err, 1)
	if strings.HasPrefix(message, "unknown anchor") { // The message quotes the value.
		return fmt.Errorf("%s: invalid YAML: a value begins with *: put it in quotes", name)
	}
	advice := Cause(text, 1, line)
	for _, r := range yamlRemedies {
		if advice == "" && strings.Contains(message, r.says) {
			advice = ": " + r.remedy
		}
	}
	return fmt.Errorf("%s:%d: invalid YAML on line %[2]d: %s%s", name, line, message, advice)
}

// Unmarshal decodes the first YAML or JSON document that is not empty. It rejects unknown and duplicate fields.
func Unmarshal(text []byte, name string, into any) error {
	if err := yaml.UnmarshalStrict(SkipEmptyDocuments(text), into); err != nil {
		return Explain(text, name, err)
	}
	return nil
}

// Explain rewrites the error of a library that decoded text into a Go value, with the line and the fix.
func Explain(text []byte, name string, err error) error {
	tops, syntax := Documents(text, name)
	if syntax != nil {
		return syntax
	}
	at := func(path string) string {
		if lines := linesOf(tops, path); len(lines) == 1 {
			return fmt.Sprintf("%s:%d", name, lines[0])
		} else if len(lines) > 1 {
			return fmt.Sprintf("%s, one of the lines %v", name, lines)
		}
		return name
	}
	if found := duplicateKey.FindStringSubmatch(err.Error()); found != nil {
		line, _ := SplitError(err, 1)
		return fmt.Errorf("%s:%d: %s is already set: remove one of the two", name, line, found[1])
	}
	if found := unknownField.FindStringSubmatch(err.Error()); found != nil {
		return fmt.Errorf("%s: %s: check its spelling and indentation%s", at(found[1]), found[0], HiddenKey(text, 1))
	}
	if found := wrongType.FindStringSubmatch(err.Error()); found != nil {
		field := lastName(found[1])
		if field == "" {
			return fmt.Errorf(`%s: expected lines of the form "key: value"%s`, name, Cause(text, 1, 1))
		}
		return fmt.Errorf("%s: %s must be %s", at(field), field, describeType(found[2]))
	}
	if found := badDuration.FindStringSubmatch(err.Error()); found != nil {
		return fmt.Errorf("%s: invalid duration: write a number with the unit s, m or h, such as 12h", at(found[1]))
	}
	return fmt.Errorf("%s: %w", name, err)
}

func lastName(path string) string { return path[strings.LastIndex(path, ".")+1:] }

func describeType(goType string) string {
	switch {
	case strings.HasPrefix(goType, "[]"):
		return "a list, such as [a, b]"
	case goType == "bool":
		return "true or false, without quotes"
	case goType == "string":
		return "a string; put it in quotes, and give a duration its unit"
	case strings.HasPrefix(goType, "int"):
		return "a whole number, without quotes"
	}
	return "a value of another type; check its indentation and any - before it"
}

// linesOf returns the lines with the last key of a dotted path.
func linesOf(tops []*goyaml.Node, path string) (lines []int) {
	eachScalar(tops, func(n *goyaml.Node) {
		if n.Value != "" && (n.Value == path || n.Value == lastName(path)) {
			lines = append(lines, n.Line)
		}
	})
	return lines
}

func eachScalar(nodes []*goyaml.Node, visit func(*goyaml.Node)) {
	for _, n := range nodes {
		if n.Kind == goyaml.ScalarNode {
			visit(n)
		}
		eachScalar(n.Content, visit)
	}
}

// Lint returns the mistakes that Unmarshal cannot report, because the file is valid: a document that is ignored,
// and unquoted values that are not what they look like. It returns nothing for an invalid file.
func Lint(text []byte, name string) (mistakes []error) {
	tops, _ := Documents(text, name)
	eachScalar(tops, func(n *goyaml.Node) {
		isProse := strings.Contains(n.Value, " ") && Trim(n.Value) == n.Value
		if found := Lookalike(n.Value); n.Style == 0 && found != "" && !isProse {
			mistakes = append(mistakes, fmt.Errorf("%s:%d: the value contains %s, or put the value in double quotes to keep it", name, n.Line, found))
		}
	})
	if len(tops) > 1 {
		mistakes = append(mistakes, SecondDocument(name, tops[1]))
	}
	return mistakes
}

// SecondDocument returns the error for a further document in a file that must have only one.
func SecondDocument(name string, top *goyaml.Node) error {
	return fmt.Errorf("%s:%d: more than one YAML document (---): merge this document into the first", name, top.Line)
}
