package dockercompat

import (
	"strings"
	"unicode"
)

// Enabled reports whether the annotation with this key is "true".
func Enabled(annotations map[string]string, key string) bool { return annotations[key] == "true" }

// Names returns the names in the annotation DNSAliases or HostNames, as they are spelled. No name is empty or has spaces.
func Names(annotations map[string]string, key string) []string {
	return strings.FieldsFunc(annotations[key], func(r rune) bool { return r == ',' || unicode.IsSpace(r) })
}
