package layout_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/musterhq/muster/cmd/muster/internal/host/upgrade/layout"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func digest(content string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(content))) }

// machine has version 1, and no link yet.
func machine(t *testing.T) layout.Layout {
	l := layout.Layout{Root: t.TempDir()}
	must(t, os.MkdirAll(filepath.Dir(l.Link()), 0o755), l.Install("1", strings.NewReader("one"), digest("one")))
	return l
}

func TestWhichVersionTheLinkNames(t *testing.T) {
	for target, want := range map[string]string{
		"/usr/libexec/muster/1/muster":   "1",
		"../libexec/muster/1/muster":     "1", // as `ln -r` writes it
		"/usr/libexec/muster//1/muster":  "1",
		"/usr/libexec/muster/1/other":    "",
		"/usr/libexec/muster/upgrader":   "",
		"/usr/libexec/muster/a/1/muster": "",
		"/opt/1/muster":                  "",
	} {
		l := machine(t)
		if filepath.IsAbs(target) {
			target = l.Root + target
		}
		must(t, os.Symlink(target, l.Link()))
		if got, err := l.Current(); got != want || (err == nil) != (want != "") {
			t.Errorf("%s names %q (%v), want %q", target, got, err, want)
		}
	}
}

func TestWhatFailsChangesNothing(t *testing.T) {
	l := machine(t)
	must(t, l.Use("1"))
	cut := func() io.Reader {
		return io.MultiReader(strings.NewReader("tw"), iotest.ErrReader(io.ErrUnexpectedEOF))
	}
	for _, err := range []error{l.Install("1", cut(), digest("two")), l.Install("2", cut(), digest("two")), l.Use("2")} {
		if err == nil || errors.Is(err, layout.ErrDigest) { // which would not be tried again
			t.Errorf("error: %v", err)
		}
	}
	left, _ := filepath.Glob(l.Dir() + "/*/*")
	if got, err := layout.Digest(l.Link()); got != digest("one") || len(left) != 1 {
		t.Errorf("the link leads to %s (%v), and %q are there", got, err, left)
	}
}

func TestPruneRemovesWhatACrashHasLeft(t *testing.T) {
	l := machine(t)
	must(t, l.Install("2", strings.NewReader("two"), digest("two")), l.Use("1"), l.SetUpgrader("2"), os.Symlink(l.Binary("1"), l.Dir()+"/wanted"),
		os.Mkdir(filepath.Dir(l.Binary("3")), 0o755), os.WriteFile(l.Binary("3")+".new", []byte("thr"), 0o600), l.Prune("1"))
	left, _ := filepath.Glob(l.Dir() + "/*")
	if got := strings.ReplaceAll(strings.Join(left, " "), l.Dir()+"/", ""); got != "1 upgrader wanted" {
		t.Errorf("%s are left", got)
	}
}
