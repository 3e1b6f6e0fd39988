// Package references finds the digests that the cluster's objects name. It searches their bytes instead of known fields,
// so it also covers custom resources, and it errs on the side of keeping an image.
package references

import (
	"bytes"
	"strings"
)

// idLength is how many hexadecimal digits identify a digest, or the generated tag of a build.
const idLength = 64

// Set has the first 64 digits of digests and of generated tags.
type Set map[string]bool

// Has reports whether the set has a digest or a generated tag.
func (s Set) Has(reference string) bool { return s[idOf(reference)] }

// Add adds a digest or a generated tag.
func (s Set) Add(reference string) { s[idOf(reference)] = true }

func idOf(reference string) string {
	digits := reference[strings.LastIndexByte(reference, ':')+1:]
	return digits[:min(len(digits), idLength)]
}

// Scan adds the digits that follow a colon, as in app@sha256:HEX, app:HEX and "sha256":"HEX". It ignores what follows
// them, because the next field of a protobuf message can begin with a digit.
func (s Set) Scan(text []byte) {
	for {
		colon := bytes.IndexByte(text, ':')
		if colon < 0 {
			return
		}
		text = bytes.TrimLeft(text[colon+1:], `\" `)
		if len(text) >= idLength && isHex(text[:idLength]) {
			s[string(text[:idLength])] = true
		}
	}
}

func isHex(text []byte) bool {
	for _, c := range text {
		if (c < '0' || c > '9') && (c < 'a' || c > 'f') {
			return false
		}
	}
	return true
}
