package rootfiles

import (
	"archive/tar"
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"os"
	"path"
	"strconv"
	"time"

	"golang.org/x/sys/unix"
)

// replacement is an entry that is written under a temporary name, so that an interrupted copy keeps the old file.
type replacement struct {
	dir             *node
	name, temporary string
	// existing is nil for a new entry.
	existing *node
	attributes
}

func (u *unpacker) addFile(dir *node, name string, h *tar.Header) error {
	existing, err := dir.child(name)
	if err != nil && !isMissing(err) {
		return err
	}
	defer existing.close()
	if existing != nil && existing.is(unix.S_IFDIR) {
		return errOtherType
	}
	r := replacement{dir, name, ".muster-" + rand.Text(), existing, u.attributesOf(h, dir, existing)}
	defer func() { _ = unix.Unlinkat(dir.fd, r.temporary, 0) }() // It is gone after a rename.
	switch h.Typeflag {
	case tar.TypeSymlink:
		return r.symlink(h.Linkname)
	case tar.TypeLink:
		target, err := u.destination(h.Linkname)
		if err != nil {
			return err
		}
		return r.link(target)
	default:
		return r.file(u.archive, u.InPlace, existing != nil || u.KeepAttributes)
	}
}

func (r replacement) rename() error { return unix.Renameat(r.dir.fd, r.temporary, r.dir.fd, r.name) }

func (r replacement) symlink(target string) error {
	if err := r.dir.permitReplacing(r.existing); err != nil {
		return err
	}
	if err := unix.Symlinkat(target, r.dir.fd, r.temporary); err != nil {
		return err
	}
	created, err := r.dir.child(r.temporary)
	if err != nil {
		return err
	}
	defer created.close()
	if _, err := created.chown(r.attributes); err != nil {
		return err
	}
	return r.rename()
}

func (r replacement) link(name string) error {
	target, _, err := r.dir.root.resolve(name, false)
	if err != nil {
		return err
	}
	defer target.close()
	if !target.is(unix.S_IFREG) || target.isForeign() {
		return unix.EPERM
	}
	if err := r.dir.permitReplacing(r.existing); err != nil {
		return err
	}
	if err := unix.Linkat(target.root.descriptors, strconv.Itoa(target.fd), r.dir.fd, r.temporary, unix.AT_SYMLINK_FOLLOW); err != nil {
		return err
	}
	return r.rename()
}

// file overwrites the existing file if inPlace says so, if the file is a mount point, or if its directory is not writable.
func (r replacement) file(content io.Reader, inPlace, durable bool) error {
	canOverwrite := r.existing != nil && r.existing.is(unix.S_IFREG)
	staged, err := r.create()
	if canOverwrite && (errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EROFS)) {
		return r.overwrite(content)
	}
	if err != nil {
		return err
	}
	defer staged.Close()
	if _, err := io.Copy(staged, content); err != nil {
		return err
	}
	if !inPlace || !canOverwrite {
		err := r.commit(staged, durable)
		if !canOverwrite || !errors.Is(err, unix.EBUSY) {
			return err
		}
	}
	if _, err := staged.Seek(0, io.SeekStart); err != nil {
		return err
	}
	return r.overwrite(staged)
}

func (r replacement) create() (*os.File, error) {
	if err := r.dir.permitReplacing(r.existing); err != nil {
		return nil, err
	}
	fd, err := unix.Openat(r.dir.fd, r.temporary, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), path.Join(r.dir.path, r.name)), nil
}

func (r replacement) commit(staged *os.File, durable bool) error {
	created := &node{root: r.dir.root, fd: int(staged.Fd())}
	if err := unix.Fstat(created.fd, &created.stat); err != nil {
		return err
	}
	if err := created.setAttributes(r.attributes); err != nil {
		return err
	}
	if durable {
		if err := staged.Sync(); err != nil {
			return err
		}
	}
	return r.rename()
}

// overwrite truncates last, so that a reader never finds an empty file.
func (r replacement) overwrite(content io.Reader) error {
	f, err := r.existing.open(unix.O_WRONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := io.Copy(f, content)
	if err != nil {
		return err
	}
	return cmp.Or(f.Truncate(size), r.existing.setAttributes(r.attributes), f.Sync())
}

// attributes have the container's IDs. A zero time leaves the time unchanged.
type attributes struct {
	uid, gid int
	mode     uint32
	modified time.Time
}

func (n *node) owner() (uid, gid int) {
	uid, _ = n.root.ids.fromHost(n.stat.Uid)
	gid, _ = n.root.ids.fromHost(n.stat.Gid)
	return uid, gid
}

// setAttributes changes what the user may change. A file gets the setuid and setgid bits only with its intended owner.
func (n *node) setAttributes(a attributes) error {
	if n.isForeign() || n.isKernel || n.is(unix.S_IFLNK) {
		return nil
	}
	self := strconv.Itoa(n.fd)
	plain := a.mode
	if !n.is(unix.S_IFDIR) {
		plain &^= unix.S_ISUID | unix.S_ISGID
	}
	if err := unix.Fchmodat(n.root.descriptors, self, plain, 0); isFailure(err) {
		return err
	}
	if !a.modified.IsZero() {
		at := unix.NsecToTimespec(a.modified.UnixNano())
		if err := unix.UtimesNanoAt(n.root.descriptors, self, []unix.Timespec{at, at}, 0); isFailure(err) {
			return err
		}
	}
	owned, err := n.chown(a)
	if !owned || plain == a.mode {
		return err
	}
	if err := unix.Fchmodat(n.root.descriptors, self, a.mode, 0); isFailure(err) {
		return err
	}
	return nil
}

// chown reports whether the file has the intended owner now.
func (n *node) chown(a attributes) (bool, error) {
	uid, hasUser := n.root.ids.toHost(a.uid)
	gid, hasGroup := n.root.ids.toHost(a.gid)
	if !hasUser || !hasGroup || n.isForeign() {
		return false, nil
	}
	err := unix.Fchownat(n.fd, "", uid, gid, unix.AT_EMPTY_PATH)
	if isFailure(err) {
		return false, err
	}
	if err != nil {
		return false, nil
	}
	return true, unix.Fstat(n.fd, &n.stat)
}

// isFailure is false if an attribute cannot be set for lack of a permission, or because the file system has no such ID.
func isFailure(err error) bool {
	return err != nil && !errors.Is(err, unix.EPERM) && !errors.Is(err, unix.EINVAL) && !errors.Is(err, unix.EOPNOTSUPP)
}
