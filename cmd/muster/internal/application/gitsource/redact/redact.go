// Package redact prepares texts for a source's status and log, which more users can read than its Secrets.
package redact

import (
	"encoding/base64"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
	"github.com/musterhq/muster/internal/text/clip"
)

const (
	// minLength exempts values such as "1" and "on", whose replacement would garble every text and so reveal them.
	minLength = 4
	// maxText limits a result, in bytes.
	maxText = 2000
	mask    = "[redacted]"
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
		quoted := strconv.Quote(value)
		f.values = append(f.values, quoted[1:len(quoted)-1], url.QueryEscape(value), base64.StdEncoding.EncodeToString([]byte(value)))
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

// masked finds all values before it replaces any, because values can overlap.
func (f Filter) masked(text string) string {
	hidden := make([]bool, len(text))
	for _, value := range f.values {
		for from := 0; ; from += len(value) {
			offset := strings.Index(text[from:], value)
			if offset < 0 || slices.Contains(f.public, value) {
				break
			}
			from += offset
			for i := range len(value) {
				hidden[from+i] = true
			}
		}
	}
	var out strings.Builder
	for i := range len(text) {
		switch {
		case !hidden[i]:
			out.WriteByte(text[i])
		case i == 0 || !hidden[i-1]:
			out.WriteString(mask)
		}
	}
	return out.String()
}

func printable(r rune) rune {
	if r == '\n' || unicode.IsGraphic(r) {
		return r
	}
	return ' '
}
