// Package redact prepares texts for a source's status and log, which more users can read than its Secrets.
package redact

import (
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/text/clip"
	"github.com/musterhq/muster/internal/text/redact"
)

const (
	// minLength exempts values such as "1" and "on", whose replacement would garble every text and so reveal them.
	minLength = 4
	// maxText limits a result, in bytes.
	maxText = 2000
)

// Filter removes secret values and a checkout's directory from texts.
type Filter struct {
	// Root is the checkout's directory, or empty.
	Root           string
	values, public []string
}

// Except returns a filter that keeps a value if it equals one of the names. Masking a public name would reveal it.
func (f Filter) Except(names ...string) Filter {
	f.public = slices.Concat(f.public, names)
	return f
}

// With returns a filter that also removes the values, their lines, and their usual encodings.
func (f Filter) With(values ...string) Filter {
	f.values = slices.Clone(f.values)
	for _, value := range values {
		if len(value) < minLength {
			continue
		}
		f.values = append(f.values, redact.Forms(value)...)
		for line := range strings.Lines(value) {
			line = strings.TrimSpace(line)
			if len(line) >= minLength {
				f.values = append(f.values, line, strings.ToLower(line))
			}
		}
	}
	slices.Sort(f.values)
	f.values = slices.Compact(f.values)
	return f
}

// Text returns a bounded text without secrets or control characters, and with paths relative to the repository.
func (f Filter) Text(text string) string {
	if f.Root != "" {
		text = strings.ReplaceAll(text, f.Root+string(filepath.Separator), "")
		text = strings.ReplaceAll(text, f.Root, ".")
	}
	text = manifest.HideAlias(text)
	text = strings.Map(printable, f.masked(text))
	return clip.Ellipsis(strings.TrimSpace(text), maxText)
}

func (f Filter) masked(text string) string {
	hidden := slices.DeleteFunc(slices.Clone(f.values), func(value string) bool { return slices.Contains(f.public, value) })
	return redact.Credentials(redact.NewFilter(hidden).Text(text))
}

func printable(r rune) rune {
	if r == '\n' || unicode.IsGraphic(r) {
		return r
	}
	return ' '
}
