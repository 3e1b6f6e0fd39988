package openapi

import (
	_ "embed" // for the table
	"encoding/json"
	"reflect"
	"strconv"
	"strings"

	"k8s.io/kube-openapi/pkg/validation/spec"
)

//go:generate go run ./markergen -o markers.txt

// table has the markers in the comments of the types' sources. markergen/write.go describes
// its format.
//
//go:embed markers.txt
var table string

// markers is the part of the table that has been parsed, by package path and type name.
type markers map[string]map[string]*typeMarkers

type typeMarkers struct {
	words  []string            // of the type itself
	docs   map[string]string   // for types without SwaggerDoc; the key "" is the type itself
	fields map[string][]string // by name in JSON
	values []enumValue
}

type enumValue struct{ value, text string }

// readMarkers parses one package's part of the table, which is generated and therefore trusted.
func readMarkers(path string) map[string]*typeMarkers {
	out := map[string]*typeMarkers{}
	var in *typeMarkers
	at := func(name string) *typeMarkers {
		if out[name] == nil {
			out[name] = &typeMarkers{}
		}
		return out[name]
	}
	_, rest, _ := strings.Cut(table, "p\t"+path+"\n")
	for line := range strings.Lines(rest) {
		words := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		switch words[0] {
		case "p":
			return out
		case "e":
			in = at(words[1])
		case "v":
			in.values = append(in.values, enumValue{words[1], words[2]})
		case "t":
			in = at(words[1])
			in.words, in.fields, in.docs = words[2:], map[string][]string{}, map[string]string{}
		case "d":
			in.docs[""], _ = strconv.Unquote(words[1])
		case "c":
			in.docs[words[1]], _ = strconv.Unquote(words[2])
		case "f":
			in.fields[words[1]] = words[2:]
		}
	}
	return out
}

// of returns a type's markers, and never nil.
func (m markers) of(t reflect.Type) *typeMarkers {
	path := t.PkgPath()
	if path != "" && m[path] == nil {
		m[path] = readMarkers(path)
	}
	if found := m[path][t.Name()]; found != nil {
		return found
	}
	return &typeMarkers{}
}

// enum returns an enum's values and their description, or nil for other types.
func (t *typeMarkers) enum() ([]any, string) {
	if len(t.values) == 0 {
		return nil, ""
	}
	values := make([]any, len(t.values))
	text := "\n\nPossible enum values:"
	for i, v := range t.values {
		values[i] = v.value
		text += "\n" + strings.TrimRight(" - `"+strconv.Quote(v.value)+"` "+v.text, " ")
	}
	return values, text
}

// extensionOf names the extension that a marker or a tag of a field becomes.
var extensionOf = map[string]string{
	"listMapKey":    "x-kubernetes-list-map-keys",
	"listType":      "x-kubernetes-list-type",
	"mapType":       "x-kubernetes-map-type",
	"structType":    "x-kubernetes-map-type",
	"patchStrategy": "x-kubernetes-patch-strategy",
	"patchMergeKey": "x-kubernetes-patch-merge-key",
}

// mark adds the markers' extensions and default to a schema.
func mark(s *spec.Schema, words []string) {
	var keys []any
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		switch extension := extensionOf[name]; {
		case name == "listMapKey":
			keys = append(keys, value)
		case extension != "":
			s.AddExtension(extension, value)
		case name == "default":
			_ = json.Unmarshal([]byte(value), &s.Default) // the generator saw that it is JSON
		}
	}
	if keys != nil {
		s.AddExtension(extensionOf["listMapKey"], keys)
	}
}
