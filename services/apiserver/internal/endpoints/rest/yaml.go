package rest

import (
	"bytes"
	"fmt"
	"unicode/utf8"

	"sigs.k8s.io/yaml"
)

// maxBlockValues bounds the values of an object that is written in YAML's block style. The library takes about 2 KiB of
// memory for each value.
const maxBlockValues = 60_000

// toYAML converts an object, or a list with one object. A large object is written in flow style, which is its JSON.
func toYAML(text []byte) ([]byte, error) {
	values := bytes.Count(text, []byte(",")) + bytes.Count(text, []byte("{")) + bytes.Count(text, []byte("["))
	if values <= maxBlockValues {
		return yaml.JSONToYAML(text)
	}
	out := make([]byte, 0, len(text)+2)
	if text[0] == '[' {
		out, text = append(out, "- "...), text[1:len(text)-1]
	}
	for _, r := range string(text) {
		// JSON allows these characters in a string, and YAML only as escapes.
		if (r >= 0x7f && r <= 0x9f) || r == 0x2028 || r == 0x2029 || r == 0xfeff || r == 0xfffe || r == 0xffff {
			out = fmt.Appendf(out, `\u%04x`, r)
		} else {
			out = utf8.AppendRune(out, r)
		}
	}
	return append(out, '\n'), nil
}
