package codec_test

import (
	"strings"
	"testing"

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
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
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
