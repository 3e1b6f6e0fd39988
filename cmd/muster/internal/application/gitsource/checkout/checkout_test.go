package checkout_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/checkout"
	"github.com/musterhq/muster/internal/testing/randtest"
)

func entry(kind checkout.Kind, path, content string) checkout.Entry {
	return checkout.Entry{Path: path, Kind: kind, Read: func() ([]byte, error) { return []byte(content), nil }}
}

func file(path, content string) checkout.Entry { return entry(checkout.File, path, content) }
func link(path, target string) checkout.Entry  { return entry(checkout.Symlink, path, target) }
func directory(path string) checkout.Entry     { return entry(checkout.Directory, path, "") }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func write(t *testing.T, entries ...checkout.Entry) *checkout.Checkout {
	t.Helper()
	c, err := checkout.Write(t.Context(), t.TempDir(), entries, checkout.Decryption{})
	must(t, err)
	return c
}

func reason(t *testing.T, err error) checkout.Reason {
	t.Helper()
	if rejection, ok := errors.AsType[*checkout.Error](err); ok {
		return rejection.Reason
	}
	must(t, err)
	return ""
}

func TestCheck(t *testing.T) {
	c := write(t, directory("a"), directory("a/b"), file("a/file", "x"), file("a/key", gitCrypt), file("caf\xe9", gitCrypt),
		entry(checkout.Gitlink, "module", ""), link("deep", "a/b"), link("self", "."), link("alias", "a/key"),
		link("dangling", "missing"), link("absolute", "/marker"), link("up", ".."), link("chain", "self/.."),
		link("reentrant", "../tree/a"), link("loop", "loop"), link("empty", ""), link("vendored", "module/x"))
	t.Chdir(c.Root())
	for want, paths := range map[checkout.Reason][]string{
		"":                       {"", ".", "a", "a/", "a/file", "a/../a//file", "missing/file", "deep", "self/self/a/file", "dangling", "..name"},
		checkout.Outside:         {"..", "../index.json", "../tree-2", "self/../index.json", "deep/../../index.json", "missing/../../x"},
		checkout.EscapingSymlink: {"absolute", "up", "up/tree/a", "chain", "reentrant", "self/absolute"},
		checkout.InvalidSymlink:  {"loop", "empty"},
		checkout.Submodule:       {"module", "module/compose.yaml", "vendored"},
		checkout.GitCrypt:        {"a/key", "alias", "deep/../key", "caf\xe9"},
	} {
		for _, path := range paths {
			for _, form := range []string{path, c.Root() + "/" + path} {
				if got := reason(t, c.Check(form)); got != want {
					t.Errorf("Check(%q) = %q, want %q", form, got, want)
				}
			}
		}
	}
}

func TestModesAndTimesAreFixed(t *testing.T) {
	c := write(t, directory("a"), file("a/file", "x"), entry(checkout.Executable, "run", "x"), link("a/link", "file"))
	for path, want := range map[string]fs.FileMode{".": fs.ModeDir | 0o755, "a": fs.ModeDir | 0o755, "a/link": 0o644, "run": 0o755} {
		info, err := os.Stat(filepath.Join(c.Root(), path))
		must(t, err)
		if info.Mode() != want || info.ModTime().UTC().Year() != 2000 {
			t.Errorf("%s has mode %v and time %v", path, info.Mode(), info.ModTime())
		}
	}
}

func TestRejectedFilesAreUnreadableWithoutCheck(t *testing.T) {
	c := write(t, file("key", gitCrypt), link("up", ".."), entry(checkout.Gitlink, "module", ""))
	for _, name := range []string{"key", "up", "module"} {
		path := filepath.Join(c.Root(), name)
		info, err := os.Lstat(path)
		must(t, err)
		content, _ := os.ReadFile(path) // Root can read the placeholder.
		if info.Mode()&^fs.ModeDir != 0 || string(content) == gitCrypt {
			t.Errorf("%s has mode %v and contains %q", name, info.Mode(), content)
		}
	}
}

func TestWriteRejectsUnsafePaths(t *testing.T) {
	for _, path := range []string{"", ".", "..", "../x", "a/..", "a/", "a//x", ".git", "a/.GIT", "a", "link", "link/x", strings.Repeat("n", 256)} {
		target := t.TempDir()
		_, err := checkout.Write(t.Context(), target, []checkout.Entry{directory("a"), link("link", "a"), file(path, "x")}, checkout.Decryption{})
		if reason(t, err) != checkout.InvalidPath {
			t.Errorf("%q: %v", path, err)
		}
		if _, err := checkout.Open(target); err == nil {
			t.Errorf("%q: Open accepts an incomplete checkout", path)
		}
	}
}

func TestRandomSymlinksNeverEscape(t *testing.T) {
	random := randtest.New(t)
	elements := []string{"..", "..", ".", "d", "x", "y", "tree"}
	randomPath := func() string {
		parts := make([]string, 1+random.IntN(4))
		for i := range parts {
			parts[i] = elements[random.IntN(len(elements))]
		}
		return strings.Join(parts, "/")
	}
	links := []string{"x", "y", "d/x", "d/y", "d/d/x", "d/d/y"}
	for range 50 {
		entries := []checkout.Entry{directory("d"), directory("d/d")}
		for _, name := range links {
			entries = append(entries, link(name, randomPath()))
		}
		c := write(t, entries...)
		for _, name := range links {
			if escapes(c, name) {
				t.Fatalf("the symlink %s escapes", name)
			}
		}
		for range 50 {
			path := randomPath()
			if escapes(c, path) && c.Check(c.Root()+"/"+path) == nil {
				t.Fatalf("Check accepts %s, which escapes", path)
			}
		}
	}
}

func escapes(c *checkout.Checkout, path string) bool {
	resolved, err := filepath.EvalSymlinks(c.Root() + "/" + path)
	return err == nil && !strings.HasPrefix(resolved+"/", c.Root()+"/")
}
