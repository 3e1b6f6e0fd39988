package imports_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// earlyPackages run in helper processes before most packages are initialized, so they cannot import an owner.
var earlyPackages = []string{"agent/logs/writer", "agent/runtime/containerd/reaper", "agent/runtime/containerd/stdin"}

// ownedCode lists code that only one package may contain. The patterns rely on gofmt.
var ownedCode = []struct {
	owner, use string
	pattern    *regexp.Regexp
}{
	{"internal/linux/durable", "durable.ReplaceFile or durable.Rename, or their NoSync variants", regexp.MustCompile(`\bos\.Rename\(`)},
	{"internal/process/jitter", "package jitter, which tests can seed", regexp.MustCompile(`\brand\.(N|Perm|Shuffle)\(`)},
	{"internal/process/wait", "wait.Sleep", regexp.MustCompile(
		`select \{\n\s*case <-\S+\.Done\(\):\n(\s*return.*\n)?\s*case <-time\.After\(.*\):\n(\s*return.*\n)?\s*\}`)},
}

func TestOnlyOwnersContainOwnedCode(t *testing.T) {
	root := os.DirFS("../..")
	check := func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := fs.ReadFile(root, path)
		if err != nil {
			return err
		}
		dir := filepath.Dir(path)
		for _, code := range ownedCode {
			if dir != code.owner && !slices.Contains(earlyPackages, dir) && code.pattern.Match(source) {
				t.Errorf("%s has %q: use %s", path, code.pattern.Find(source), code.use)
			}
		}
		return nil
	}
	for _, top := range []string{"agent", "cmd", "internal", "sdk", "services"} {
		if err := fs.WalkDir(root, top, check); err != nil {
			t.Fatal(err)
		}
	}
}
