// Package printable makes text from users and other programs safe for a terminal.
package printable

import (
	"fmt"
	"strings"
	"unicode"
)

// Escape escapes the characters that a terminal would interpret, including tabs and newlines.
func Escape(text string) string {
	var out strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) {
			out.WriteRune(r)
		} else {
			out.WriteString(strings.Trim(fmt.Sprintf("%+q", r), "'"))
		}
	}
	return out.String()
}
