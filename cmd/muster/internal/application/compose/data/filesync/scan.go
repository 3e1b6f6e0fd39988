package filesync

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data/threeway"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
)

const (
	// digestLength is the number of hexadecimal digits that a list keeps of a SHA-256.
	digestLength = 32
	// Files above smallFile are read only up to largeBytes in total, unless they are about to be copied.
	smallFile  = 1 << 20
	largeBytes = 256 << 20
	// timeGranularity covers the file systems with coarse times. A file that is so recent can change and keep its time.
	timeGranularity = 2 * time.Second
	headLength      = 8000
	sqliteHeader    = "SQLite format 3\x00"
)

// Source is a local directory or file.
type Source struct {
	// Path is absolute, and Name is the path as the Compose file has it.
	Path, Name string
	// Origin is "" for the user's machine. Otherwise it names where the files come from, and their times and owners mean nothing.
	Origin string
}

// tree is a Source with its files.
type tree struct {
	Source
	threeway.List
	// dir has the entries. file is the only entry if the Source is a file.
	dir, file string
	// problem is why the first of the unreadable paths is unreadable.
	problem error
	// keys has the paths of the recovery keys.
	keys []string
}

func digestOf(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:])[:digestLength]
}

// scan lists the files without their digests. It omits sockets, pipes, devices, Git's metadata and recovery keys.
func scan(ctx context.Context, s Source) (*tree, error) {
	root, err := filepath.EvalSymlinks(s.Path)
	if err != nil {
		return nil, err
	}
	host, _ := os.Hostname() // The path alone is an origin too.
	t := &tree{Source: s, dir: root}
	t.List = threeway.List{Origin: cmp.Or(s.Origin, digestOf(host + root)[:8]), Time: time.Now().UnixNano()}
	t.Entries = map[string]threeway.Entry{threeway.Root: {Kind: threeway.Directory}}
	err = filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil && path == root {
			return err
		}
		if entry.IsDir() && entry.Name() == ".git" && path != root {
			return fs.SkipDir
		}
		name, _ := filepath.Rel(root, path) // The path is below root.
		if path == root && !entry.IsDir() {
			t.file = filepath.Base(s.Path)
			name = t.file
		}
		t.noteFailure(filepath.ToSlash(name), cmp.Or(err, t.add(filepath.ToSlash(name), entry)))
		return ctx.Err()
	})
	return t, err
}

func (t *tree) add(name string, entry fs.DirEntry) error {
	info, err := entry.Info()
	if err != nil {
		return err
	}
	if recoverykey.IsFile(t.local(name), info) {
		t.keys = append(t.keys, t.local(name))
		return nil
	}
	e := threeway.Entry{Mode: info.Mode().Perm(), Origin: t.List.Origin}
	if t.Source.Origin == "" {
		e.Modified = info.ModTime().UnixNano()
	}
	switch {
	case info.IsDir():
		e.Kind = threeway.Directory
		if t.Source.Origin != "" {
			e.Mode = fs.ModePerm // As in the first copy.
		}
	case info.Mode().IsRegular():
		e.Kind = threeway.Binary
		e.Size = info.Size()
	case info.Mode().Type() == fs.ModeSymlink:
		target, err := os.Readlink(t.local(name))
		if err != nil {
			return err
		}
		e.Kind = threeway.Symlink
		e.Digest = digestOf(filepath.ToSlash(target))
	default:
		return nil
	}
	t.Entries[name] = e
	return nil
}

func (t *tree) noteFailure(name string, err error) {
	if errors.Is(err, fs.ErrNotExist) {
		delete(t.Entries, name)
	} else if err != nil {
		t.problem = cmp.Or(t.problem, err)
		at, _ := slices.BinarySearch(t.Unreadable, name)
		t.Unreadable = slices.Insert(t.Unreadable, at, name)
	}
}

// local returns the path of an entry on this machine.
func (t *tree) local(name string) string {
	if t.file != "" {
		return t.dir
	}
	return filepath.Join(t.dir, filepath.FromSlash(name))
}

// display returns the path of an entry as the user knows it.
func (t *tree) display(name string) string {
	if t.file != "" || name == threeway.Root {
		return t.Name
	}
	return t.Name + "/" + name
}

// readListed gets the digests of the files that a stored list can have: from the base if possible, and else within a budget.
func (t *tree) readListed(ctx context.Context, base threeway.List) error {
	budget := int64(largeBytes)
	for _, name := range slices.Sorted(maps.Keys(t.Limit(threeway.MaxEntries).Entries)) {
		e := t.Entries[name]
		switch known := base.Entries[name]; {
		case !e.Kind.IsFile():
		case known.Kind.IsFile() && known.HasStampOf(e):
			e.Kind = known.Kind
			e.Digest = known.Digest
			t.Entries[name] = e
		case e.Size <= smallFile || e.Modified == 0:
			t.read(name)
		case e.Size <= budget:
			budget -= e.Size
			t.read(name)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

// read sets the digest and the kind of a file that has no digest yet.
func (t *tree) read(name string) {
	e := t.Entries[name]
	if !e.Kind.IsFile() || e.Digest != "" {
		return
	}
	head, digest, err := hashFile(t.local(name))
	if err != nil {
		t.noteFailure(name, err)
		return
	}
	e.Digest = digest
	switch {
	case bytes.HasPrefix(head, []byte(sqliteHeader)):
		e.Kind = threeway.SQLite
	case !bytes.Contains(head, []byte{0}):
		e.Kind = threeway.Text
	}
	if age := time.Duration(t.Time - e.Modified); age < timeGranularity {
		e.Modified = 0
	}
	t.Entries[name] = e
}

func hashFile(path string) (head []byte, digest string, _ error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, "", err
	}
	defer file.Close()
	head, err = io.ReadAll(io.LimitReader(file, headLength))
	if err != nil {
		return nil, "", err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, io.MultiReader(bytes.NewReader(head), file))
	return head, hex.EncodeToString(sum.Sum(nil))[:digestLength], err
}
