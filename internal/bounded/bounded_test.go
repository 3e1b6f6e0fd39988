package bounded_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/bounded"
)

var repeat = strings.Repeat

// sequence joins n texts, each formatted with its number.
func sequence(format string, n int) string {
	var out strings.Builder
	for i := range n {
		fmt.Fprintf(&out, format, i)
	}
	return out.String()
}

func errorOf[T any](parse func(string) (T, error)) func(string) error {
	return func(text string) error {
		_, err := parse(text)
		return err
	}
}

func decodeInto[T any](unmarshal func([]byte, any) error) func(string) error {
	return func(text string) error { return unmarshal([]byte(text), new(T)) }
}

func gunzip(text string) error {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, _ = io.WriteString(w, text) // A buffer does not fail.
	w.Close()
	r, err := bounded.Gzip(&compressed, 1000)
	if err == nil {
		_, err = io.ReadAll(r)
	}
	return err
}

// untagged has the fields that encoding/json finds without a tag.
type untagged struct {
	*corev1.ResourceRequirements
	Others [1]corev1.ResourceList
}

func TestLimits(t *testing.T) {
	var (
		yamlBody = errorOf(func(text string) ([]byte, error) { return bounded.YAMLToJSON([]byte(text)) })
		yamlText = decodeInto[any](bounded.UnmarshalYAML)
		yamlDocs = errorOf(func(text string) (any, error) { return bounded.YAMLDecoder([]byte(text)) })
		json     = decodeInto[untagged](bounded.UnmarshalJSON)
		path     = errorOf(func(text string) (any, error) { return bounded.JSONPath("", text) })
		regexp   = errorOf(func(text string) (any, error) { return bounded.Regexp(text, 2000) })
		labels   = errorOf(bounded.LabelSelector)
		fields   = errorOf(bounded.FieldSelector)

		aliases = func(value string, n int) string { return "a: &a " + value + "\nb: [" + repeat("*a,", n) + "]" }
		nested  = func(value string) string { return repeat("[", 6000) + value + repeat("]", 6000) }
		tags    = func(n int) string { return "%TAG !e! " + repeat("x", n) + "\n---\n" + repeat("- !e!a b\n", 100) }
		limit   = func(key, value string) string { return fmt.Sprintf(`{%q: {"cpu": %q}}`, key, value) }
	)
	for name, c := range map[string]struct {
		parse              func(string) error
		accepted, rejected string
		says               string
	}{
		"YAML size":            {yamlBody, "a: " + repeat("x", 1<<20), "a: " + repeat("x", 3<<20), "3145728 bytes"},
		"YAML list":            {yamlBody, repeat("- a\n", 1000), repeat("- a\n", 500_000), "500000 nodes"},
		"YAML flow list":       {yamlText, "[" + repeat("a,", 1000) + "]", "[" + repeat("a,", 100_000) + "]", "100000 nodes"},
		"YAML aliased bytes":   {yamlText, aliases(repeat("x", 50_000), 2), aliases(repeat("x", 50_000), 200), "3145728 bytes"},
		"YAML aliased nodes":   {yamlDocs, aliases(nested(""), 2), aliases(nested(""), 20), "100000 nodes"},
		"YAML aliased depth":   {yamlDocs, aliases(nested(""), 1), "a: &a " + nested("") + "\nb: " + nested("*a"), "10000 levels"},
		"YAML later document":  {yamlDocs, "a\n---\nb", "a\n---\n" + aliases(repeat("x", 50_000), 200), "3145728 bytes"},
		"YAML keys":            {yamlDocs, sequence("k%d: v\n", 1000), sequence("k%d: v\n", 1001), "1000 keys"},
		"YAML tags":            {yamlBody, tags(100), tags(50_000), "%TAG"},
		"YAML quantity":        {decodeInto[corev1.ResourceList](bounded.UnmarshalYAMLStrict), "cpu: 1", `cpu: "1e-9999"`, "999"},
		"JSON quantity":        {json, limit("limits", "1e3"), limit("limits", "1e-9999"), "999"},
		"JSON folded key":      {json, limit("LIMITſ", "1e3"), limit("LIMITſ", "1e-9999"), "999"},
		"JSON untagged field":  {json, `{"others": [{"cpu": 1}]}`, `{"others": [{"cpu": 1e-9999}]}`, "999"},
		"JSON list":            {decodeInto[[]corev1.Container](bounded.UnmarshalJSONStrict), "[{}]", "[" + repeat("{},", 50_000) + "{}]", "25000 list items"},
		"quantity exponent":    {errorOf(bounded.Quantity), "1Ei", "1e-9999", "999"},
		"quantity length":      {errorOf(bounded.Quantity), "0.5", repeat("1", 1001), "1000 characters"},
		"label requirements":   {labels, repeat("a in (b,c),", 499) + "a", repeat("a,", 500) + "a", "500 requirements"},
		"label values":         {labels, "a in (" + sequence("v%d,", 4999) + "b)", "a in (" + repeat("v,", 5000) + "b)", "5000 values"},
		"label selector size":  {labels, "", repeat("a", 1<<20), "131072 bytes"},
		"field requirements":   {fields, repeat("a=b,", 499) + "a=b", repeat("a=b,", 500) + "a=b", "500 requirements"},
		"field selector size":  {fields, "", "a=" + repeat("a", 1<<20), "131072 bytes"},
		"regexp repetitions":   {regexp, "a{1000}", "a{1000}b{1000}", "2000 instructions"},
		"regexp groups":        {regexp, "(a){500}", "((((a)))){500}", "2000 instructions"},
		"regexp length":        {regexp, `\pL`, repeat("a|", 10_000), "16384 bytes"},
		"gzip":                 {gunzip, repeat("a", 1000), repeat("a", 1001), "1000 bytes"},
		"JSONPath descents":    {path, `..conditions[?(@.type=="Ready")].status`, "..a[?(@..b)]", "1 recursive descent"},
		"JSONPath unions":      {path, ".a[0,1]['b','c']", ".a" + repeat("[0,0]", 100), "16 combinations"},
		"JSONPath expressions": {path, ".a}/{.b", repeat(".*}{", 20), "16 combinations"},
		"JSONPath range":       {path, ".range", ".a}{range .*}{end", "range"},
		"JSONPath length":      {path, ".a", repeat(".a", 2000), "2048 bytes"},
	} {
		if err := c.parse(c.accepted); err != nil {
			t.Errorf("%s: rejected %.40q: %v", name, c.accepted, err)
		}
		if err := c.parse(c.rejected); !bounded.IsLimit(err) || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: got %v, want a LimitError with %q", name, err, c.says)
		}
	}
}

func TestYAMLDecoderStopsAtADuplicateKey(t *testing.T) {
	_, err := bounded.YAMLDecoder([]byte(repeat("a: b\n", 1000)))
	if err == nil || err.Error() != `yaml: line 2: mapping key "a" already defined at line 1` {
		t.Errorf("got %.200v", err)
	}
}

func TestTemplates(t *testing.T) {
	for text, want := range map[string]string{
		`{{range .List}}{{printf "%02d" .}}{{end}}`:           "0102",
		`{{range 1000}}{{end}}`:                               "range and template",
		`{{with 1000}}{{range .}}{{end}}{{end}}`:              "range and template",
		`{{range .List}}{{range .List}}{{end}}{{end}}`:        "range and template",
		`{{define "a"}}{{end}}`:                               "define and block",
		`{{call .List}}`:                                      `the function "call"`,
		`{{js "<"}} {{html "<"}} {{urlquery "<"}}{{println}}`: "\\u003C &lt; %3C\n",
		`{{$a := "<"}}` + repeat(`{{$a = js $a}}`, 20):        "4 KiB",
		`{{printf "%9999d" 1}}`:                               "99 for a width",
		`{{$a := "a"}}` + repeat(`{{$a = print $a $a}}`, 20):  "4 KiB",
	} {
		var out strings.Builder
		parsed, err := bounded.Template("", text, nil)
		if err == nil {
			err = parsed.Execute(&out, map[string]any{"List": []int{1, 2}})
		}
		if got := fmt.Sprint(out.String(), err); !strings.Contains(got, want) {
			t.Errorf("%s: got %q, want %q", text, got, want)
		}
	}
}
