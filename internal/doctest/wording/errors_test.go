package wording_test

import (
	"slices"
	"strings"
	"testing"
)

const errorsPage = "docs/reference/errors.md"

// matches reports whether text contains the parts of phrase in order. An ellipsis separates the parts.
func matches(text, phrase string) bool {
	for part := range strings.SplitSeq(phrase, "…") {
		var found bool
		_, text, found = strings.Cut(text, strings.TrimSpace(part))
		if !found {
			return false
		}
	}
	return true
}

func TestQuotedMessagesExistInSource(t *testing.T) {
	s := loadSource(t)
	all := rows(t, errorsPage, "| Message |")
	if len(all) == 0 {
		t.Fatalf("%s has no rows", errorsPage)
	}
	for _, r := range all {
		if len(r.cells) != 2 || len(quoted(r.cells[0])) == 0 || strings.TrimSpace(r.cells[1]) == "" {
			t.Errorf("%s: a row needs a message in backquotes and a remedy", r.at)
			continue
		}
		for _, phrase := range quoted(r.cells[0]) {
			if !slices.ContainsFunc(s.texts, func(text string) bool { return matches(text, phrase) }) {
				t.Errorf("%s: no string in the source contains %q: quote the message exactly, with … for verbs such as %%s", r.at, phrase)
			}
		}
	}
}
