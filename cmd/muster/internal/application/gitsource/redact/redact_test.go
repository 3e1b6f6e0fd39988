package redact_test

import (
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/redact"
)

func TestText(t *testing.T) {
	filter := redact.Filter{Root: "/tmp/tree"}.With("hunter2", "ter2000", `a"b c`, "first\nsecond\n", "1", "shop").Except("shop", "hunter")
	padding := strings.Repeat("x", 1993)
	for text, want := range map[string]string{
		"/tmp/tree/a.yaml:1 in /tmp/tree": "a.yaml:1 in .",
		"hunter2000, hunter2":             "[redacted], [redacted]",
		`"a\"b c" a%22b+c aHVudGVyMg==`:   `"[redacted]" [redacted] [redacted]`,
		"namespace shop":                  "namespace shop",
		"unknown anchor 'pw' referenced":  "unknown anchor: put values that begin with * in quotes",
		"line second":                     "line [redacted]",
		"a\x1b[2J":                        "a [2J",
		padding + "hunter2 and more":      padding + "[red…",
	} {
		got := filter.Text(text)
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
