// Package dirimage carries a read-only directory or file to the nodes, as an image in the built-in registry.
//
// A tree's digest ignores modification times, so a new checkout reuses the image and restarts nothing. The image has
// the real times, because web servers derive ETags from them. It also has a random salt, so that its digest, which
// gives access to the files, cannot be computed from guessed files.
package dirimage

import (
	"archive/tar"
	"context"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/internal/model/filesimage"
)

// Tree is a list of local files. Their content stays on disk.
type Tree struct {
	// Digest covers the names, content, modes and owners.
	Digest string
	Bytes  int64
	// Outside has the symlinks whose targets are not in the tree, and Omitted the sockets, pipes and devices.
	Outside, Omitted []string
	// Keys has the paths of the recovery keys, which are omitted too.
	Keys []string

	entries []entry
}

type entry struct {
	header tar.Header
	// source is the local path, and sum the SHA-256 of a regular file.
	source, sum string
	// checksum detects a later change of the file, at a fraction of the cost of SHA-256.
	checksum uint32
}

// Read reads all of a directory or file. mountPoints are the relative paths that must exist in the image, with the value
// true for a file.
func Read(ctx context.Context, root string, mountPoints map[string]bool) (*Tree, error) {
	root, err := filepath.EvalSymlinks(root)
	if err != nil {
		return nil, err
	}
	t := &Tree{}
	err = filepath.WalkDir(root, func(source string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		relative, err := filepath.Rel(root, source)
		if err != nil {
			return err
		}
		return t.add(ctx, source, filepath.ToSlash(relative))
	})
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(mountPoints)) {
		t.ensure(path.Join(filesimage.Content, name), mountPoints[name])
	}
	sum := sha256.New()
	for _, e := range t.entries {
		h := e.header
		_, _ = fmt.Fprintf(sum, "%q %c %o %d:%d %q %x\n", h.Name, h.Typeflag, h.Mode, h.Uid, h.Gid, h.Linkname, e.sum)
	}
	t.Digest = fmt.Sprintf("%x", sum.Sum(nil))
	return t, nil
}

// Touch sets the modification time of all files. A checkout's times say nothing about changes.
func (t *Tree) Touch(now time.Time) {
	for i := range t.entries {
		t.entries[i].header.ModTime = now.Truncate(time.Second)
	}
}

func (t *Tree) add(ctx context.Context, source, name string) error {
	if strings.HasPrefix(path.Base(name), ".wh.") {
		return fmt.Errorf("an image cannot have %s, because the prefix .wh. marks a deleted file", name)
	}
	info, err := os.Lstat(source)
	if err != nil {
		return err
	}
	if recoverykey.IsFile(source, info) {
		t.Keys = append(t.Keys, source)
		return nil
	}
	e := entry{source: source}
	e.header = tar.Header{Name: path.Join(filesimage.Content, name), ModTime: info.ModTime().Truncate(time.Second)}
	switch {
	case info.IsDir():
		e.header.Typeflag = tar.TypeDir
	case info.Mode().IsRegular():
		e.header.Typeflag = tar.TypeReg
		e.header.Size = info.Size()
		sum := sha256.New()
		e.checksum, err = e.copyTo(ctx, sum)
		e.sum = string(sum.Sum(nil))
	case info.Mode().Type() == fs.ModeSymlink:
		e.header.Typeflag = tar.TypeSymlink
		e.header.Linkname, err = t.readLink(source, name)
	default:
		t.Omitted = append(t.Omitted, name)
		return nil
	}
	if err != nil {
		return err
	}
	if err := setPermissions(&e.header, info); err != nil {
		return err
	}
	t.Bytes += e.header.Size
	t.entries = append(t.entries, e)
	return nil
}

func (t *Tree) readLink(source, name string) (string, error) {
	target, err := os.Readlink(source)
	if filepath.IsAbs(target) || !filepath.IsLocal(filepath.Join(path.Dir(name), target)) {
		t.Outside = append(t.Outside, name)
	}
	return filepath.ToSlash(target), err
}

// setPermissions keeps a file's owner only if that decides who can read or execute the file, so that the checkouts of
// different users are equal. Docker Desktop gives every user the owner's permissions.
func setPermissions(h *tar.Header, info fs.FileInfo) error {
	h.Mode = int64(info.Mode().Perm())
	ofOwner := h.Mode >> 6 & 0o5
	forAll := ofOwner<<3 | ofOwner
	switch {
	case runtime.GOOS == "windows":
		h.Mode = 0o755
	case runtime.GOOS != "linux":
		h.Mode |= forAll
	case h.Mode&forAll != forAll:
		owned, err := tar.FileInfoHeader(info, "")
		if err != nil {
			return err
		}
		h.Uid = owned.Uid
		h.Gid = owned.Gid
	}
	return nil
}

// ensure adds a missing path with its parents, unless it is below a symlink or a file. It reports whether the path is a directory.
func (t *Tree) ensure(name string, isFile bool) bool {
	if i := slices.IndexFunc(t.entries, func(e entry) bool { return e.header.Name == name }); i >= 0 {
		return t.entries[i].header.Typeflag == tar.TypeDir
	}
	hasParent := name != filesimage.Content && t.ensure(path.Dir(name), false)
	if !hasParent {
		return false
	}
	header := tar.Header{Name: name, Typeflag: tar.TypeDir, Mode: 0o755}
	if isFile {
		header.Typeflag = tar.TypeReg
	}
	t.entries = append(t.entries, entry{header: header})
	return !isFile
}

// copyTo writes a file's content, and returns its checksum, or 0 if the entry has no content.
func (e entry) copyTo(ctx context.Context, to io.Writer) (uint32, error) {
	if e.header.Size == 0 {
		return 0, ctx.Err()
	}
	file, err := os.Open(e.source)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	stop := context.AfterFunc(ctx, func() { _ = file.Close() })
	defer stop()
	sum := crc32.NewIEEE()
	if _, err := io.Copy(io.MultiWriter(to, sum), io.LimitReader(file, e.header.Size)); err != nil {
		return 0, err
	}
	return sum.Sum32(), ctx.Err()
}
