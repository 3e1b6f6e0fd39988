package main

import (
	"fmt"
	"io/fs"
	"path"
	"regexp"
	"slices"
	"strings"
)

// manual is the text that a release shows to its users.
type manual string

// readManual reads the manual from a source tree. The pages for contributors promise nothing.
func readManual(tree fs.FS) (manual, error) {
	var text strings.Builder
	read := func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case name == "docs/contributing":
			return fs.SkipDir
		case entry.IsDir(), !slices.Contains([]string{".md", ".py", ".ts", ".go"}, path.Ext(name)):
			return nil
		}
		content, err := fs.ReadFile(tree, name)
		text.Write(content)
		text.WriteByte('\n')
		return err
	}
	for _, root := range []string{"README.md", "docs", "sdk/README.md", "sdk/examples"} {
		if err := fs.WalkDir(tree, root, read); err != nil {
			return "", fmt.Errorf("read the release's manual: %w", err)
		}
	}
	return manual(text.String()), nil
}

// linesWith returns the lines that have a name as a whole word.
func (m manual) linesWith(name string) manual {
	pattern := regexp.MustCompile(`(^|[^\w-])` + regexp.QuoteMeta(name) + `($|[^\w-])`)
	var lines strings.Builder
	for line := range strings.Lines(string(m)) {
		if strings.Contains(line, name) && pattern.MatchString(line) {
			lines.WriteString(line)
		}
	}
	return manual(lines.String())
}

func (m manual) shows(name string) bool { return m.linesWith(name) != "" }
