package filetree_test

import (
	"errors"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/filetree/internal/treetest"
)

func rebuild(t *testing.T, source string) string {
	t.Helper()
	dir := t.TempDir()
	b, err := filetree.NewBuilder(dir)
	treetest.Must(t, err)
	defer b.Close()
	treetest.Must(t, filetree.Walk(t.Context(), source, func(e filetree.Entry, open func() (*os.File, error)) error {
		if !e.HasContent() {
			return b.Add(e)
		}
		from, err := open()
		treetest.Must(t, err)
		to, err := b.Create(e)
		treetest.Must(t, err)
		_, err = io.Copy(io.NewOffsetWriter(to, 0), from)
		return errors.Join(err, to.Close(), from.Close())
	}), b.Finish())
	return dir
}

func TestBuilderReproducesWalkedTrees(t *testing.T) {
	source, r := t.TempDir(), rand.New(rand.NewPCG(1, 1))
	for range 20 {
		treetest.Mutate(r, source, 20)
		treetest.Equal(t, rebuild(t, source), source)
	}
}

func TestHolesAreKept(t *testing.T) {
	m := newMirror(t)
	f, err := os.Create(m.Source + "/sparse")
	treetest.Must(t, err)
	_, err = f.WriteAt([]byte("data"), 5<<20)
	treetest.Must(t, err, f.Truncate(10<<20), f.Close())
	sync(t, m)
	for _, dir := range []string{m.Copy, rebuild(t, m.Source)} {
		var s unix.Stat_t
		treetest.Must(t, unix.Stat(dir+"/sparse", &s))
		if s.Size != 10<<20 || s.Blocks*512 > 64<<10 {
			t.Errorf("size %d takes %d bytes", s.Size, s.Blocks*512)
		}
	}
}

func TestPathsLongerThanPathMax(t *testing.T) {
	m := newMirror(t)
	root, err := os.OpenRoot(m.Source)
	treetest.Must(t, err)
	dir := strings.Repeat(strings.Repeat("d", 200)+"/", 30)
	treetest.Must(t, root.MkdirAll(dir, 0o755), root.WriteFile(dir+"f", []byte("deep"), 0o644), root.Link(dir+"f", "z"), root.Close())
	sync(t, m)
	if data, err := os.ReadFile(rebuild(t, m.Copy) + "/z"); string(data) != "deep" {
		t.Fatalf("read %q, %v", data, err)
	}
}

func TestBuilderRejectsInvalidEntries(t *testing.T) {
	outside := t.TempDir()
	treetest.Must(t, os.WriteFile(outside+"/secret", nil, 0o600))
	before := treetest.Describe(t, outside)
	for name, e := range map[string]filetree.Entry{
		"parent":               {Path: "../x"},
		"absolute":             {Path: outside + "/x"},
		"empty":                {},
		"NUL":                  {Path: "x\x00"},
		"through symlink":      {Path: "link/x"},
		"repeated":             {Path: "link", Mode: fs.ModeDir},
		"unsorted":             {Path: "a"},
		"second root":          {Path: ".", Mode: fs.ModeDir},
		"missing directory":    {Path: "x/y"},
		"negative size":        {Path: "x", Size: -1},
		"unknown type":         {Path: "x", Mode: fs.ModeIrregular},
		"link through symlink": {Path: "x", LinkTo: "link/secret"},
		"link to parent":       {Path: "x", LinkTo: "../secret"},
		"link to itself":       {Path: "x", LinkTo: "x"},
	} {
		b, err := filetree.NewBuilder(t.TempDir())
		treetest.Must(t, err)
		uid, gid := uint32(os.Getuid()), uint32(os.Getgid())
		e.UID, e.GID = uid, gid
		treetest.Must(t, b.Add(filetree.Entry{Path: ".", Mode: fs.ModeDir | 0o700, UID: uid, GID: gid}),
			b.Add(filetree.Entry{Path: "link", Mode: fs.ModeSymlink, Target: outside, UID: uid, GID: gid}))
		if b.Add(e) == nil || b.Finish() == nil {
			t.Errorf("%s: accepted", name)
		}
		b.Close()
	}
	if _, err := filetree.NewBuilder(outside); !errors.Is(err, unix.ENOTEMPTY) {
		t.Errorf("building over data: %v", err)
	}
	if after := treetest.Describe(t, outside); after != before {
		t.Errorf("another directory changed to\n%s", after)
	}
}

func TestOpenRejectsReplacedFile(t *testing.T) {
	for name, create := range map[string]func(string) error{
		"FIFO":    func(path string) error { return unix.Mkfifo(path, 0o600) },
		"symlink": func(path string) error { return os.Symlink("moved", path) },
		"file":    func(path string) error { return os.WriteFile(path, nil, 0o600) },
	} {
		dir := t.TempDir()
		treetest.Must(t, os.WriteFile(dir+"/f", nil, 0o600))
		err := filetree.Walk(t.Context(), dir, func(e filetree.Entry, open func() (*os.File, error)) error {
			if e.Path != "f" {
				return nil
			}
			treetest.Must(t, os.Rename(dir+"/f", dir+"/moved"), create(dir+"/f"))
			_, err := open()
			return err
		})
		if !errors.Is(err, filetree.ErrChanged) {
			t.Errorf("%s: %v", name, err)
		}
	}
}
