// Package script runs data-driven test scripts. Each block of a script has command lines, "----" and the
// expected output.
package script

import (
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var rewrite = flag.Bool("rewrite", false, "update the expected output in the test scripts")

// Play runs the scripts in testdata. For each script, start returns a function that executes the words of one
// line and returns the output.
func Play(t *testing.T, start func(*testing.T) func(words []string) string) {
	t.Helper()
	files, err := filepath.Glob("testdata/*.txt")
	if err != nil || len(files) == 0 {
		t.Fatalf("no scripts: %v", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) { play(t, file, start(t)) })
	}
}

func play(t *testing.T, file string, command func(words []string) string) {
	raw, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for block := range strings.SplitSeq(strings.TrimSpace(string(raw)), "\n\n") {
		head, want, _ := strings.Cut(block, "\n----")
		got := ""
		for line := range strings.Lines(head) {
			if words := strings.Fields(line); len(words) > 0 && !strings.HasPrefix(words[0], "#") {
				got += command(words)
			}
		}
		out = append(out, head+"\n----\n"+got)
		want = strings.TrimPrefix(want, "\n")
		if !*rewrite && strings.TrimSpace(got) != strings.TrimSpace(want) {
			t.Errorf("%s:\n%s\nprinted:\n%s\nwanted:\n%s", file, head, got, want)
		}
	}
	if *rewrite {
		if err := os.WriteFile(file, []byte(strings.Join(out, "\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
