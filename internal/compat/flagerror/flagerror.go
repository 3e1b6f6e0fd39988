// Package flagerror finds the flag that a startup error is about. Each component validates its own settings, and
// names the flag or its value only in the error's text.
package flagerror

import (
	"regexp"
	"strconv"
	"strings"
)

// Mentions reports whether the message names the flag, or quotes its non-empty value.
func Mentions(message, flag, value string) bool {
	name := regexp.MustCompile(`--` + regexp.QuoteMeta(flag) + `($|[^\w-])`)
	if name.MatchString(message) {
		return true
	}
	return value != "" && strings.Contains(message, strconv.Quote(value))
}
