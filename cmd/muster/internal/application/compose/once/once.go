// Package once keeps a Compose command from repeating the warnings and notes that an earlier command has printed.
package once

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/report"
)

// maxKeys bounds what a project stores. The messages beyond it are repeated.
const maxKeys = 2000

// oneOffs replaces the service in the keys of the messages that name a one-off container. No later command checks those.
const oneOffs = "(run)"

// Key identifies a message without revealing its text. service is "" for a message about the whole project.
func Key(service, text string) string {
	return fmt.Sprintf("%s:%.6x", service, sha256.Sum256([]byte(text)))
}

// Log has the keys of one deployment's messages. It is not safe for concurrent use.
type Log struct {
	Output *report.Output
	// Known has the keys that the project has stored. It is empty for a command that prints all messages.
	Known []string
	// OneOff is the name of the deployment's one-off container, or "". That name differs in each run.
	OneOff string

	current []string
}

// IsNew records that a message applies, and reports whether the caller should print it.
func (l *Log) IsNew(key string) bool {
	l.current = append(l.current, key)
	return !slices.Contains(l.Known, key) && l.Output.First(key)
}

// Warnf prints a warning about the whole project, if it is new.
func (l *Log) Warnf(format string, args ...any) {
	text := fmt.Sprintf(format, args...)
	key := Key("", text)
	if l.OneOff != "" && strings.Contains(text, l.OneOff) {
		key = Key(oneOffs, strings.ReplaceAll(text, l.OneOff, ""))
	}
	if l.IsNew(key) {
		l.Output.Warnf("%s", text)
	}
}

// Merge returns the keys to store, sorted. It drops the stored keys that no longer apply, if the deployment has checked their
// service, so that a message is printed again when its cause returns.
func (l *Log) Merge(stored []string, checked func(service string) bool) []string {
	keys := slices.DeleteFunc(slices.Clone(stored), func(key string) bool {
		service, _, _ := strings.Cut(key, ":")
		return service != oneOffs && checked(service)
	})
	keys = append(keys, l.current...)
	slices.Sort(keys)
	keys = slices.Compact(keys)
	return keys[:min(len(keys), maxKeys)]
}
