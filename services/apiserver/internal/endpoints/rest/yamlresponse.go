package rest

import (
	"fmt"
	"unicode/utf8"

	"sigs.k8s.io/yaml"
)

// The limits of an object that is written in YAML's block style. The library takes about 2 KiB of memory for each value,
// and may put each value and each word of a string on its own indented line.
const maxBlockValues, maxIndentation = 60_000, 16 << 20

// fitsBlockStyle reports whether JSON is within those limits.
func fitsBlockStyle(text []byte) bool {
	values, depth, indentation := 0, 0, 0
	quoted, escaped := false, false
	for _, c := range text {
		switch {
		case escaped:
			escaped = false
			indentation += 2 * depth
		case quoted:
			quoted, escaped = c != '"', c == '\\'
			if c == ' ' || c == 0xc2 || c == 0xe2 { // The last two begin Unicode's line breaks.
				indentation += 2 * depth
			}
		case c == '"':
			quoted = true
		case c == '}' || c == ']':
			depth--
		case c == '{' || c == '[':
			depth++
			fallthrough
		case c == ',':
			values++
			indentation += 2 * depth
		}
	}
	return values <= maxBlockValues && indentation <= maxIndentation
}

// toYAML converts an object, or a list with one object. A large object is written in flow style, which is its JSON.
func toYAML(text []byte) ([]byte, error) {
	if fitsBlockStyle(text) {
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
