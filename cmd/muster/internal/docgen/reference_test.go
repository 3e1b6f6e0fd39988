package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/cli"
)

func TestReferenceIsUpToDate(t *testing.T) {
	for name, want := range referencePages() {
		got, err := os.ReadFile(filepath.Join(root, "docs", "reference", name))
		if err != nil || string(got) != want {
			t.Errorf("docs/reference/%s is out of date (%v): run go generate ./cmd/muster/internal/docgen", name, err)
		}
	}
}

func TestEveryFlagIsDescribed(t *testing.T) {
	reference := commandsPage() + configurationPage()
	for _, c := range visibleCommands(cli.Command()) {
		for _, f := range visibleFlags(c.LocalFlags()) {
			if _, help := describe(f); !strings.Contains(reference, escape(help)) && !strings.Contains(reference, cell(help)) {
				t.Errorf("%s --%s is not described", c.CommandPath(), f.Name)
			}
		}
	}
}

func TestMarkdown(t *testing.T) {
	const help = "Keep a<b and `c<d`:\n\n  code\n    nested\n\n  * item\n    continued"
	const want = "\nKeep a&lt;b and `c<d`:\n\n```text\ncode\n  nested\n```\n\n* item\n  continued\n"
	if got := markdown(help); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
