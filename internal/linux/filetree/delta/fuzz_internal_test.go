package delta

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/filetree/internal/treetest"
	"github.com/musterhq/muster/internal/testing/fuzztest"
)

const frameHeader = 8

// encode returns the content of a frame with the records of a whole transfer.
func encode(f *testing.F, records ...record) []byte {
	var stream bytes.Buffer
	out := encoder{w: &stream}
	treetest.Must(f, out.write(record{kind: kindVersion, offset: version}))
	for _, r := range records {
		r.entry.UID, r.entry.GID = uint32(os.Geteuid()), uint32(os.Getegid())
		r.entry.ModTime, r.entry.AccessTime = time.Unix(1, 0), time.Unix(2, 0)
		treetest.Must(f, out.write(r))
	}
	treetest.Must(f, out.send(record{kind: kindEnd}))
	return stream.Bytes()[frameHeader:]
}

// receiveFrame sends records in a frame with a correct checksum, and discards the responses.
func receiveFrame(t *testing.T, records []byte, to Destination) (Stats, error) {
	var stream bytes.Buffer
	out := encoder{w: &stream, buf: append(make([]byte, frameHeader), records...)}
	treetest.Must(t, out.flush())
	return Receive(t.Context(), struct {
		io.Reader
		io.Writer
	}{&stream, io.Discard}, to)
}

// oldCopy returns a tree with a file of two names, and symlinks that lead outside.
func oldCopy(t *testing.T) string {
	dir := fuzztest.Destination(t)
	at := func(name string) string { return filepath.Join(dir, name) }
	treetest.Must(t, os.WriteFile(at("a"), []byte("old text"), 0o600), os.Link(at("a"), at("b")), os.Mkdir(at("c"), 0o700),
		os.Symlink(filepath.Dir(fuzztest.Neighbor), at("d")), os.Symlink(fuzztest.Neighbor, at("e")))
	return dir
}

func FuzzReceive(f *testing.F) {
	entry := func(e filetree.Entry) record { return record{kind: kindEntry, entry: e} }
	directory := func(path string) record { return entry(filetree.Entry{Path: path, Mode: fs.ModeDir | 0o700}) }
	file := func(path string) record { return entry(filetree.Entry{Path: path, Mode: 0o600, Size: 8}) }
	root, data := directory(filetree.Root), record{kind: kindData, offset: 2, length: 3, data: []byte("new")}
	f.Add(encode(f, root, file("a"), record{kind: kindQuery, length: 8}, record{kind: kindHole, length: 2}, data, file("b")), uint16(9))
	f.Add(encode(f, root, record{kind: kindUnchanged, entry: file("a").entry}, entry(filetree.Entry{Path: "c", LinkTo: "a"})), uint16(0))
	f.Add(encode(f, root, directory("d"), file("d/file"), data, file("e"), data), uint16(5))
	f.Add(encode(f, root, entry(filetree.Entry{Path: "a", Mode: fs.ModeSymlink, Target: "../outside"}), file("a/file")), uint16(0))
	f.Fuzz(func(t *testing.T, records []byte, damageAt uint16) {
		to := Destination{Dir: oldCopy(t), Journal: filepath.Join(t.TempDir(), "journal")}
		before := treetest.Describe(t, to.Dir)
		stats, err := receiveFrame(t, records, to)
		journal, missing := os.ReadFile(to.Journal)
		if (err == nil) != (missing == nil) {
			t.Fatalf("Receive returned %v, and reading its journal %v", err, missing)
		}
		if err == nil {
			damaged := to.Journal + ".damaged"
			treetest.Must(t, os.WriteFile(damaged, fuzztest.Damage(journal, damageAt, 1), 0o600))
			if err := Apply(t.Context(), damaged, to.Dir); !errors.Is(err, ErrCorrupt) {
				t.Errorf("with a damaged journal, Apply returned %v", err)
			}
		}
		if treetest.Describe(t, to.Dir) != before {
			t.Fatal("the copy has changed without an intact journal")
		}
		direct := oldCopy(t)
		_, directErr := receiveFrame(t, records, Destination{Dir: direct})
		if err != nil {
			return
		}
		// Only the kernel may reject a journal that was committed.
		err = errors.Join(directErr, Apply(t.Context(), to.Journal, to.Dir))
		if _, fromKernel := errors.AsType[syscall.Errno](err); fromKernel {
			return
		}
		treetest.Must(t, err)
		if isSmall := uint64(stats.Size) < 1<<20; isSmall && os.Geteuid() == 0 { // The comparison reads every file and hole.
			treetest.Equal(t, to.Dir, direct)
		}
	})
}
