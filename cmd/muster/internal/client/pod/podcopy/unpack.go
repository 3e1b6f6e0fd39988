package podcopy

import (
	"archive/tar"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
)

// unpacker merges an archive into a directory. Package filetree cannot, because it needs Linux and a new directory.
type unpacker struct {
	root       *os.Root
	content    io.Reader
	keepOwners bool
	// directories has the archive's directories. Entries can only be in these, so no path leads through a symlink.
	directories map[string]*tar.Header
}

func unpack(archive *renamed, dir string, keepOwners bool) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	u := &unpacker{root: root, content: archive, keepOwners: keepOwners, directories: map[string]*tar.Header{}}
	if err := archive.each(u.add); err != nil {
		return err
	}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(u.directories))) {
		if err := u.setAttributes(name, u.directories[name]); err != nil {
			return err
		}
	}
	return nil
}

func (u *unpacker) isInside(name string) bool {
	return path.Dir(name) == "." || u.directories[path.Dir(name)] != nil
}

func (u *unpacker) add(h *tar.Header) error {
	isDirectory := h.Typeflag == tar.TypeDir
	existing, _ := u.root.Lstat(h.Name) // The write reports any error but a missing file.
	switch {
	case !u.isInside(h.Name), h.Typeflag == tar.TypeLink && !u.isInside(h.Linkname):
		return fmt.Errorf("the container sent %.200q, which is outside the destination", h.Name)
	case existing != nil && existing.IsDir() != isDirectory:
		return fmt.Errorf("cannot replace %.200q, because only one of the two is a directory", h.Name)
	case h.Name == ".": // The destination keeps its mode.
		return nil
	case !isDirectory:
		return u.replace(h)
	}
	u.directories[h.Name] = h
	return u.root.MkdirAll(h.Name, 0o700)
}

// replace keeps the old file until the new file is complete. It omits devices and pipes.
func (u *unpacker) replace(h *tar.Header) (err error) {
	temporary := path.Join(path.Dir(h.Name), ".muster-"+rand.Text())
	defer func() { _ = u.root.Remove(temporary) }()
	switch h.Typeflag {
	case tar.TypeReg, tar.TypeGNUSparse:
		err = u.create(temporary, h)
	case tar.TypeSymlink:
		err = u.root.Symlink(h.Linkname, temporary)
	case tar.TypeLink:
		err = u.root.Link(h.Linkname, temporary)
	default:
		return nil
	}
	if err != nil {
		return fmt.Errorf("write %.200q: %w", h.Name, err)
	}
	return u.root.Rename(temporary, h.Name)
}

func (u *unpacker) create(name string, h *tar.Header) error {
	f, err := u.root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, u.content)
	return errors.Join(err, f.Close(), u.setAttributes(name, h))
}

// setAttributes omits the setuid and setgid bits.
func (u *unpacker) setAttributes(name string, h *tar.Header) error {
	if u.keepOwners && os.Geteuid() == 0 {
		if err := u.root.Lchown(name, h.Uid, h.Gid); err != nil {
			return err
		}
	}
	return errors.Join(u.root.Chtimes(name, h.ModTime, h.ModTime), u.root.Chmod(name, fs.FileMode(h.Mode).Perm()))
}
