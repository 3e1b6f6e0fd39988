package main

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestFolds(t *testing.T) {
	for statement, want := range map[string]string{
		"if v, ok := m[k]; ok {}":          "",
		"if v, err = f(); err != nil {}":   "",
		"if (a && b) || c {}":              "",
		"_ = a && (b || c)":                "",
		"if due[k] = v; next == 0 {}":      headerAdvice,
		"if n++; n > 1 {}":                 headerAdvice,
		"if f(); ok {}":                    headerAdvice,
		"if a, err = 1, f(); err != nil{}": headerAdvice,
		"switch x = f(); {}":               headerAdvice,
		"switch x = f(); x.(type) {}":      headerAdvice,
		"_ = a && b || c":                  mixedAdvice,
		"_ = a || b && c":                  mixedAdvice,
	} {
		file, err := parser.ParseFile(token.NewFileSet(), "", "package p\nfunc _() {\n"+statement+"\n}", 0)
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, f := range foldsIn(file) {
			got += f.advice
		}
		if got != want {
			t.Errorf("%s: advice = %q, want %q", statement, got, want)
		}
	}
}

func TestOnlyChangedLinesAreChecked(t *testing.T) {
	const folded = "package p\n\nvar _ = a && b || c\n"
	t.Chdir(t.TempDir())
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	write := func(name, text string) {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	mustGit := func(args ...string) {
		if _, err := git(args...); err != nil {
			t.Fatal(err)
		}
	}
	write("changed.go", folded)
	write("old.go", folded+"// This file is renamed.\n")
	mustGit("init", "--quiet")
	mustGit("add", ".")
	mustGit("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--quiet", "--message", "base")
	mustGit("mv", "old.go", "renamed.go")
	write("changed.go", folded+"var _ = d || e && f\n")
	write("untracked.go", folded)

	reports, err := run("HEAD", nil)
	var got []string
	for _, report := range reports {
		position, _, _ := strings.Cut(report, " ")
		got = append(got, filepath.ToSlash(position))
	}
	if want := []string{"changed.go:4:9:", "untracked.go:3:9:"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("reports = %q (%v), want %q", got, err, want)
	}
}
