package rest

import (
	"bytes"
	"encoding/json"
	"testing"
)

func FuzzIndent(f *testing.F) {
	for _, seed := range []string{`{}`, `{"a":[],"b":{"c":[1,{},"\"],\\"]}}`, `[ [ [ ] ] , null ]`} {
		f.Add([]byte(seed), uint8(3))
	}
	f.Fuzz(func(t *testing.T, text []byte, part uint8) {
		var want bytes.Buffer
		if json.Indent(&want, bytes.TrimSpace(text), "", "  ") != nil || !json.Valid(text) {
			return
		}
		var d indenter
		var got []byte
		for len(text) > 0 {
			got, text = d.append(got, text, len(got)+1+int(part))
		}
		if !bytes.Equal(got, want.Bytes()) {
			t.Errorf("got %s, want %s", got, &want)
		}
	})
}
