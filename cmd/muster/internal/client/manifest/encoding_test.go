package manifest_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

const three = `apiVersion: v1
kind: ConfigMap
metadata: {name: a}
data: {text: "grün"}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: b}
data:
  text: |
    one
    two
--- {apiVersion: v1, kind: ConfigMap, metadata: {name: c}}
...
`

func utf16Text(order binary.ByteOrder, text string) string {
	var out bytes.Buffer
	_ = binary.Write(&out, order, utf16.Encode([]rune(text)))
	return out.String()
}

// However an editor saves a file, all of its documents are read, and mean the same.
func TestReadAsSaved(t *testing.T) {
	read := func(text string) ([]manifest.Manifest, error) {
		return manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader(text)}.Read(t.Context())
	}
	want, err := read(three)
	if err != nil || len(want) != 3 || want[2].Name != "c" {
		t.Fatalf("%v, %v", want, err)
	}
	const mark = "\ufeff"
	for name, text := range map[string]string{
		"CRLF":                       strings.ReplaceAll(three, "\n", "\r\n"),
		"CR":                         strings.ReplaceAll(three, "\n", "\r"),
		"UTF-8 with a mark":          mark + three,
		"a mark in each document":    mark + strings.ReplaceAll(three, "---\n", "---\n"+mark),
		"UTF-16LE":                   utf16Text(binary.LittleEndian, mark+three),
		"UTF-16BE":                   utf16Text(binary.BigEndian, mark+three),
		"UTF-16BE with CRLF":         utf16Text(binary.BigEndian, mark+strings.ReplaceAll(three, "\n", "\r\n")),
		"a version before and space": "%YAML 1.1\n---\n" + strings.ReplaceAll(three, "---\n", "--- \t\n"),
	} {
		got, err := read(text)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		same := slices.EqualFunc(got, want, func(a, b manifest.Manifest) bool { return bytes.Equal(a.JSON, b.JSON) })
		if !same {
			t.Errorf("%s: got %q", name, got)
		}
	}
}

// What kubectl get -o yaml printed is applied like what was written by hand.
func TestReadPrinted(t *testing.T) {
	got, err := manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader(`
apiVersion: v1
kind: Secret
metadata: {name: a, namespace: b, labels: {c: d}, creationTimestamp: "2026-12-01T00:00:00Z", resourceVersion: "7", uid: 0-1, generation: 2}
`)}.Read(t.Context())
	const want = `{"apiVersion":"v1","kind":"Secret","metadata":{"labels":{"c":"d"},"name":"a","namespace":"b"}}`
	if err != nil || len(got) != 1 || string(got[0].JSON) != want {
		t.Errorf("%s, %v", got[0].JSON, err)
	}
}

// Objects of JSON may be apart by the marker of YAML.
func TestReadJSONDocuments(t *testing.T) {
	const one, two = `{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "a"}}`, `{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "b"}}`
	got, err := manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader("\ufeff" + one + "\n---\n" + two + "\r\n" + one)}.Read(t.Context())
	if err != nil || len(got) != 3 || got[1].From != "stdin:3" || got[2].From != "stdin:4" {
		t.Errorf("%+v, %v", got, err)
	}
}

// An error names the line in the file, and what no editor shows.
func TestErrorsNameTheLine(t *testing.T) {
	const object = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n"
	for name, test := range map[string]struct{ text, want string }{
		"a tab":             {object + "---\n" + object + "data:\n\ta: b\n", "stdin:9: invalid YAML: found character that cannot start any token; line 9 is indented with a tab: use spaces"},
		"twice a key":       {object + "---\n" + object + "kind: Pod\n", `stdin:8: invalid YAML: key "kind" already set in map`},
		"no-break spaces":   {"apiVersion: v1\nkind: ConfigMap\nmetadata:\n\u00a0\u00a0name: a\n", "line 4 is indented with no-break spaces"},
		"a no-break space":  {object + "data:\n  a:\u00a0b\n  c: d\n", "; line 5 contains a no-break space: use a regular space"},
		"a code fence":      {"```yaml\n" + object + "```\n", "; line 1 is a Markdown code fence: remove it"},
		"a template":        {object + "data: {{ .Values.data }}\n", "; line 4 is a template: render it first"},
		"no marker between": {"# two\n{apiVersion: v1, kind: ConfigMap, metadata: {name: b}}\n" + object, "stdin:2: unexpected content after the object"},
		"another code page": {object + "data: {a: gr\xfcn}\n", "stdin:4: invalid UTF-8"},
	} {
		_, err := manifest.Source{Paths: []string{"-"}, Stdin: strings.NewReader(test.text)}.Read(t.Context())
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v; want %q", name, err, test.want)
		}
	}
}
