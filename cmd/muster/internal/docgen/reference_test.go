package main

import (
	"os"
	"path/filepath"
	"slices"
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

func TestNoPageOutlivesItsCommand(t *testing.T) {
	files, err := os.ReadDir(filepath.Join(root, "docs", "reference", commandsDir))
	if err != nil {
		t.Fatal(err)
	}
	pages := commandPages()
	for _, file := range files {
		if name := commandsDir + "/" + file.Name(); pages[name] == "" {
			t.Errorf("docs/reference/%s describes no command: run go generate ./cmd/muster/internal/docgen", name)
		}
	}
}

func TestEveryFlagIsDescribedWithItsCommand(t *testing.T) {
	pages := commandPages()
	for _, top := range subcommands(cli.Command()) {
		for _, c := range visibleCommands(top) {
			_, section, _ := strings.Cut(pages[pageOf(top)], "# "+c.CommandPath()+"\n")
			section, _, _ = strings.Cut(section, "\n## muster ")
			for _, f := range visibleFlags(c.LocalFlags()) {
				named := slices.Contains(sharedNames, f.Name) && strings.Contains(section, "`--"+f.Name+"`")
				inIndex := named && strings.Contains(pages[commandIndexPage], flagItem(f))
				if !inIndex && !strings.Contains(section, flagItem(f)) {
					t.Errorf("%s --%s is not described", c.CommandPath(), f.Name)
				}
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
