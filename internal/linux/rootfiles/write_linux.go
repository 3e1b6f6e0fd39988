package rootfiles

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/model/agentexec"
)

var errOtherType = errors.New("a directory and a file cannot replace each other")

// unpacker merges an archive into a directory.
type unpacker struct {
	agentexec.WriteOptions
	root    *Root
	base    string
	archive *tar.Reader
	// unfinished are the directories around the present entry. They get their modes and times after their content.
	unfinished []unfinished
}

type unfinished struct {
	name string
	dir  *node
	attributes
}

func (r *Root) write(dir string, in io.Reader, o agentexec.WriteOptions) error {
	base, err := r.directory(dir)
	if err != nil {
		return failure("write to", dir, err)
	}
	base.close()
	u := &unpacker{WriteOptions: o, root: r, base: base.path, archive: tar.NewReader(in)}
	err = u.addAll()
	return errors.Join(err, u.finishOutside(""))
}

func (u *unpacker) addAll() error {
	for {
		h, err := u.archive.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("read the archive: %w", err)
		}
		name, err := u.destination(h.Name)
		if err != nil {
			return err
		}
		if err := u.finishOutside(name); err != nil {
			return err
		}
		if err := u.add(name, h); err != nil {
			return failure("write", name, err)
		}
	}
}

// destination removes a leading slash, as tar does.
func (u *unpacker) destination(entry string) (string, error) {
	relative := path.Clean(strings.TrimLeft(entry, "/"))
	if !filepath.IsLocal(relative) || len(relative) > unix.PathMax {
		return "", fmt.Errorf("the archive's entry %.200q is outside the destination", entry)
	}
	return path.Join(u.base, relative), nil
}

// finishOutside finishes the directories that do not contain a path.
func (u *unpacker) finishOutside(name string) error {
	var errs []error
	for len(u.unfinished) > 0 {
		last := u.unfinished[len(u.unfinished)-1]
		if strings.HasPrefix(name, last.name+"/") {
			break
		}
		u.unfinished = u.unfinished[:len(u.unfinished)-1]
		errs = append(errs, failure("write", last.name, last.dir.setAttributes(last.attributes)))
		last.dir.close()
	}
	return errors.Join(errs...)
}

// add omits devices and pipes.
func (u *unpacker) add(name string, h *tar.Header) error {
	switch h.Typeflag {
	case tar.TypeDir, tar.TypeReg, tar.TypeGNUSparse, tar.TypeSymlink, tar.TypeLink:
	default:
		return nil
	}
	if name == u.base && h.Typeflag == tar.TypeDir { // The destination keeps its attributes.
		return nil
	}
	if name == u.base {
		return errOtherType
	}
	if strings.Count(name, "/") > maxDepth {
		return unix.ENAMETOOLONG
	}
	dir, err := u.ensureDirectory(path.Dir(name), h)
	if err != nil {
		return err
	}
	defer dir.close()
	if h.Typeflag == tar.TypeDir {
		return u.addDirectory(dir, name, h)
	}
	return u.addFile(dir, path.Base(name), h)
}

// ensureDirectory opens a directory above an entry, and creates it if the archive has not.
func (u *unpacker) ensureDirectory(name string, h *tar.Header) (*node, error) {
	dir, err := u.root.directory(name)
	if !errors.Is(err, unix.ENOENT) || name == u.base {
		return dir, err
	}
	parent, err := u.ensureDirectory(path.Dir(name), h)
	if err != nil {
		return nil, err
	}
	defer parent.close()
	a := u.attributesOf(h, parent, nil)
	a.mode = 0o755
	a.modified = time.Time{}
	return parent.mkdir(path.Base(name), a)
}

func (u *unpacker) addDirectory(parent *node, name string, h *tar.Header) error {
	a := u.attributesOf(h, parent, nil)
	dir, err := u.root.directory(name)
	switch {
	case errors.Is(err, unix.ENOTDIR):
		return errOtherType
	case errors.Is(err, unix.ENOENT):
		dir, err = parent.mkdir(path.Base(name), attributes{uid: a.uid, gid: a.gid, mode: a.mode | 0o700})
	case err == nil && u.KeepAttributes:
		dir.close()
		return nil
	}
	if err != nil {
		return err
	}
	u.unfinished = append(u.unfinished, unfinished{name, dir, a})
	return nil
}

func (n *node) mkdir(name string, a attributes) (*node, error) {
	if err := n.permitReplacing(nil); err != nil {
		return nil, err
	}
	if err := unix.Mkdirat(n.fd, name, 0o700); err != nil {
		return nil, err
	}
	dir, err := n.child(name)
	if err != nil {
		return nil, err
	}
	a.mode |= n.stat.Mode & unix.S_ISGID // A pod's fsGroup relies on the inheritance.
	if err := dir.setAttributes(a); err != nil {
		dir.close()
		return nil, err
	}
	return dir, nil
}

// attributesOf returns the attributes of an entry of dir. existing may be nil.
func (u *unpacker) attributesOf(h *tar.Header, dir, existing *node) attributes {
	a := attributes{uid: h.Uid, gid: h.Gid, mode: uint32(h.Mode & allModeBits), modified: h.ModTime}
	switch {
	case u.KeepAttributes && existing != nil && existing.is(unix.S_IFREG):
		a.uid, a.gid = existing.owner()
		a.mode = existing.stat.Mode & allModeBits
	case u.Owner == agentexec.DirectoryOwner:
		a.uid, a.gid = dir.owner()
	case u.Owner == agentexec.ContainerUser, u.Owner == agentexec.NonRootUser && u.root.user.UID != 0:
		a.uid = int(u.root.user.UID)
		a.gid = int(u.root.user.GID)
	}
	return a
}
