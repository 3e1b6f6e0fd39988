// Package clip limits the length of texts. Its results are valid UTF-8, as protobuf strings and API objects must be.
package clip

import "strings"

const ellipsis = "…"

// Bytes returns at most the first limit bytes of a text, without invalid or partial characters.
func Bytes(text string, limit int) string {
	return strings.ToValidUTF8(text[:min(len(text), limit)], "")
}

// Ellipsis is like Bytes, but a shortened text ends with an ellipsis, which counts toward the limit.
func Ellipsis(text string, limit int) string {
	if len(text) <= limit || limit < len(ellipsis) {
		return Bytes(text, limit)
	}
	return Bytes(text, limit-len(ellipsis)) + ellipsis
}
