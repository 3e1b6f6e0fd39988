package manifest

import "regexp"

var quotedAlias = regexp.MustCompile(`unknown anchor '.*' referenced`)

// HideAlias removes the name of an undefined alias from a YAML parser's error, for messages that other users can read.
// The parser takes an unquoted password that begins with * for an alias.
func HideAlias(message string) string {
	return quotedAlias.ReplaceAllString(message, "unknown anchor: put values that begin with * in quotes")
}
