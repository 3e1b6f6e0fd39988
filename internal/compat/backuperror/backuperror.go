// Package backuperror parses the errors of volume backups that have no typed cause: those that an agent of Muster v0.4.0
// returns, and those that a cluster stores below feature level 5.
package backuperror

import (
	"regexp"
	"strings"
	"sync"
)

const damagePrefix = "the repository is damaged"

// Damage is what a text says about a damaged repository.
type Damage struct {
	// Message is the text from the description of the damage on.
	Message string
	// File is the damaged pack or index file, or "".
	File string
	// NotIndexed is set if no index lists a blob.
	NotIndexed bool
}

var filePattern = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`(data/[0-9a-f]{2}|index)/[0-9a-f]{64}`)
})

// NodeDamage parses the message of an agent's error with the code DataLoss.
func NodeDamage(text string) Damage {
	detail := text
	if _, after, ok := strings.Cut(text, damagePrefix+": "); ok {
		detail = after
	}
	return Damage{
		Message:    damagePrefix + ": " + detail,
		File:       filePattern().FindString(text),
		NotIndexed: strings.Contains(text, "is in no index"),
	}
}

// RecordedDamage returns the damage with which the error in a volume's backup record begins.
func RecordedDamage(text string) (Damage, bool) {
	if !strings.HasPrefix(text, damagePrefix) {
		return Damage{}, false
	}
	message, _, _ := strings.Cut(text, "; ") // The failure of a later backup may follow.
	return Damage{Message: message, File: filePattern().FindString(message)}, true
}

// NamesVolume reports whether an agent's error says that the capture of a group has failed on one volume.
func NamesVolume(text, handle string) bool {
	return strings.Contains(text, "volume "+handle+":")
}

// Unverified reports whether a destination's volume error says only that the stored data could not be verified.
func Unverified(text string) bool {
	return strings.HasPrefix(text, "verify stored data")
}
