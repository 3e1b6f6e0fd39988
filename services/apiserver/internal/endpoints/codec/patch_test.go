package codec_test

import (
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/services/apiserver/internal/endpoints/codec"
)

// A short patch must not make an object of any size.
func TestJSONPatchCopyLimit(t *testing.T) {
	document := []byte(`{"a": {"text": "` + strings.Repeat("x", 1<<20) + `"}}`)
	once := `{"op": "copy", "from": "/a", "path": "/b"}`
	for text, want := range map[string]string{
		"[" + once + "]": "",
		"[" + once + `, {"op": "copy", "from": "/b", "path": "/a/b"}, {"op": "copy", "from": "/a", "path": "/b/a"}]`: "accumulated size",
	} {
		patch, err := codec.DecodeJSONPatch([]byte(text))
		if err != nil {
			t.Fatal(err)
		}
		_, err = patch.Apply(document)
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestJSONPatchRejectsMissingAndNullValues(t *testing.T) {
	for name, text := range map[string]string{
		"test without a value":    `[{"op": "test", "path": ""}]`,
		"replace without a value": `[{"op": "replace", "path": ""}]`,
		"test of a null item":     `[{"op": "test", "path": "/list", "value": [null]}]`,
		"field added to null": `[{"op": "add", "path": "/a", "value": null}, {"op": "copy", "from": "/a", "path": "/b"},
			{"op": "add", "path": "/b/c", "value": 1}]`,
	} {
		t.Run(name, func(t *testing.T) {
			patch, err := codec.DecodeJSONPatch([]byte(text))
			if err != nil {
				t.Fatal(err)
			}
			patched, err := patch.Apply([]byte(`{"list": [1]}`))
			if err == nil || !strings.Contains(err.Error(), "an operation has no value") {
				t.Errorf("got %s and the error %v, want an error about the operation's value", patched, err)
			}
		})
	}
}

// A patch that is small and flat can still build a value whose nesting overflows the stack.
func TestJSONPatchNestingLimit(t *testing.T) {
	nested := func(levels int) string { return strings.Repeat("[", levels) + strings.Repeat("]", levels) }
	add := func(path, value string) string { return `{"op":"add","path":"` + path + `","value":` + value + `},` }
	transfer := func(op, from, path string) string {
		return `{"op":"` + op + `","from":"` + from + `","path":"` + path + `"},`
	}
	wrap := transfer("copy", "/t", "/b") + transfer("move", "/a", "/b"+strings.Repeat("/0", 99)+"/-") + transfer("move", "/b", "/a")
	lower := transfer("move", "/a", "/b/a") + transfer("move", "/b/a", "/a")
	large := `"` + strings.Repeat("x", 1<<20) + `"`
	for name, c := range map[string]struct {
		operations string
		rejected   bool
	}{
		"moves that nest a value":      {add("/t", nested(100)) + strings.Repeat(wrap, 20), true},
		"a large value at a long path": {add("/t", nested(500)) + add("/t"+strings.Repeat("/0", 499)+"/-", large), true},
		"copies of a tested value": {
			add("/t", nested(2000)) + `{"op":"test","path":"/t","value":` + nested(2000) + `},` + strings.Repeat(transfer("copy", "/t", "/b"), 20), true,
		},
		"many moves":               {strings.Repeat(lower, 500), false},
		"many copies":              {strings.Repeat(transfer("copy", "/a", "/b/a"), 500), false},
		"a large value, 100 deep":  {add("/t", nested(100)) + add("/t"+strings.Repeat("/0", 99)+"/-", large), false},
		"a small copy, 1,000 deep": {add("/t", nested(1000)) + transfer("copy", "/a", "/t"+strings.Repeat("/0", 999)+"/-"), false},
	} {
		t.Run(name, func(t *testing.T) {
			patch, err := codec.DecodeJSONPatch([]byte("[" + strings.TrimSuffix(c.operations, ",") + "]"))
			if err != nil {
				t.Fatal(err)
			}
			_, err = patch.Apply([]byte(`{"a": [], "b": {}}`))
			if (c.rejected && !apierrors.IsRequestEntityTooLargeError(err)) || (!c.rejected && err != nil) {
				t.Errorf("got the error %v, want a rejection: %t", err, c.rejected)
			}
		})
	}
}
