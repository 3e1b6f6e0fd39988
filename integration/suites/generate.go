package suites

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

const makefileHeader = `# Code generated from integration/suites.yaml by go generate ./integration/suites. DO NOT EDIT.

include scripts/suites/shared.mk
`

var tableBlock = regexp.MustCompile(`(?s)<!-- suites -->\n.*?<!-- end -->`)

// Generate writes scripts/suites.mk and the manual's tables in the repository in the directory root.
func Generate(root string) error {
	all, err := Load(root)
	if err != nil {
		return err
	}
	var rules, tests, benchmarks strings.Builder
	for _, s := range all {
		if s.isTarget() {
			rules.WriteString(s.rule())
		}
		if s.IsBenchmark() {
			benchmarks.WriteString(s.row())
		} else {
			tests.WriteString(s.row())
		}
	}
	return errors.Join(
		os.WriteFile(filepath.Join(root, "scripts/suites.mk"), []byte(makefileHeader+rules.String()), 0o644),
		replaceTable(filepath.Join(root, "docs/contributing/test-suites.md"), tests.String()),
		replaceTable(filepath.Join(root, "docs/contributing/benchmarks.md"), benchmarks.String()),
	)
}

func replaceTable(page, rows string) error {
	text, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	if !tableBlock.Match(text) {
		return fmt.Errorf("%s has no block for the table of suites", page)
	}
	table := "<!-- suites -->\n\n| Command | Subject | Needs | Minutes |\n|---|---|---|---|\n" + rows + "\n<!-- end -->"
	return os.WriteFile(page, tableBlock.ReplaceAllLiteral(text, []byte(table)), 0o644)
}

func (s Suite) row() string {
	command := "`" + strings.ReplaceAll(s.Command(), "|", `\|`) + "`"
	if slices.Contains(s.Sets, Release) {
		command += " (release)"
	}
	if s.Report == "none" {
		command += " (not recorded)"
	}
	return fmt.Sprintf("| %s | %s | %s | %d |\n", command, s.About, cmp.Or(s.Needs, "Nothing"), s.Minutes)
}

func (s Suite) rule() string {
	help := s.About + optional("; %s", s.Options) + optional("; needs %s", s.Needs)
	lines := []string{"\n" + words(s.Name+":", s.Setup, "##", help)}
	for step := range strings.Lines(s.Steps) {
		lines = append(lines, strings.TrimSpace(step))
	}
	if s.Test != nil {
		lines = append(lines, s.Test.command())
	}
	return strings.Join(lines, "\n\t@") + "\n"
}

func (t Test) command() string {
	var packages []string
	for word := range strings.FieldsSeq(t.Packages) {
		if !t.onlyLong() && !strings.HasPrefix(word, "$") {
			word = "./" + word
		}
		packages = append(packages, word)
	}
	list := words(packages...)
	var runner string
	switch {
	case t.Bench != "":
		runner = words("go test", list, "-run '^$$' -bench", t.Bench)
	case t.Plain:
		runner = words("go test", list, "-count 1 -v")
	case t.onlyLong():
		runner = words("scripts/go-test $@ long", list, "-- -count 1")
	default:
		runner = words("scripts/go-test $@ -", list, "-- -count 1")
	}
	if t.Verbose {
		runner = "FORMAT=$${FORMAT:-standard-verbose} " + runner
	}
	return words(t.Env, runner, optional("-tags %s", t.Tags), patternFlag("run", t.Run), patternFlag("skip", t.Skip),
		optional("-timeout %s", t.Timeout), t.Flags, "$(ARGS)", t.Args)
}

func (t Test) onlyLong() bool {
	return strings.Contains(t.Tags, "long") && !t.All && !t.Plain && t.Bench == ""
}

// patternFlag quotes a regular expression for the shell, and its final $ for make.
func patternFlag(name, pattern string) string {
	if strings.HasSuffix(pattern, "$") {
		pattern += "$"
	}
	return optional("-"+name+" '%s'", pattern)
}

// optional formats a value, unless it is empty.
func optional(format, value string) string {
	if value == "" {
		return ""
	}
	return fmt.Sprintf(format, value)
}

// words joins the parts that are not empty.
func words(parts ...string) string {
	return strings.Join(strings.Fields(strings.Join(parts, " ")), " ")
}
