// Package imagefill copies an image's files into an empty volume, as Docker does. It also moves the temporary directory
// of an image's VOLUME into a volume.
//
// The files are copied into a staging directory inside the volume, so that they count against its quota. One rename
// commits the copy, and its entries are then moved up. The next fill discards an uncommitted copy, and completes a
// committed one. Running containers may change the volume meanwhile, so no step follows a symlink or replaces a file.
package imagefill

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/continuity/fs"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/process/keylock"
)

const (
	// committed is the name of a complete copy. A node's staging directory has this prefix.
	committed     = ".muster-fill"
	stagingPrefix = committed + "-"
	// files has the copy within those directories. A rename would replace them if they could be empty.
	files = "files"
)

// Filler fills the volumes of a node's pods. It is safe for concurrent use.
type Filler struct {
	// Node distinguishes the nodes that may fill a shared volume at the same time.
	Node  string
	locks keylock.Locks
}

// Image mounts an image, and returns its root.
type Image func() (root string, err error)

// directory returns where the node has a directory of the image, or "" if the image lacks that directory.
func (mount Image) directory(path string) (string, error) {
	root, err := mount()
	if err != nil {
		return "", err
	}
	source, err := fs.RootPath(root, path) // Symlinks cannot escape the image.
	if err != nil {
		return "", err
	}
	info, err := os.Stat(source)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, unix.ENOTDIR) || (err == nil && !info.IsDir()) {
		return "", nil
	}
	return source, err
}

// Mode returns the permissions of a directory of the image, with the sticky, setuid and setgid bits.
func (mount Image) Mode(path string) (mode uint32, found bool, err error) {
	source, err := mount.directory(path)
	if source == "" || err != nil {
		return 0, false, err
	}
	var st unix.Stat_t
	if err := unix.Stat(source, &st); err != nil {
		return 0, false, err
	}
	return st.Mode & 0o7777, true, nil
}

// Request describes one mount of a container.
type Request struct {
	// Dir is the volume or its subPath on the node, and Path is the mount path.
	Dir, Path string
	// Image is called only if Dir is empty.
	Image Image
	// Size is the volume's size in bytes, or 0 if only its file system limits it.
	Size int64
	// FSGroup is the pod's fsGroup. If Dir belongs to that group, so do the files.
	FSGroup *int64
	// NoPrivileges omits setuid and setgid bits and file capabilities.
	NoPrivileges bool
}

// volume is an open Request.Dir.
type volume struct {
	*os.File
	staging string
}

// Fill fills r.Dir if it is an empty directory, and completes an interrupted fill.
func (f *Filler) Fill(ctx context.Context, r Request) error {
	err := f.use(ctx, r.Dir, func(v volume) error { return v.fillIfEmpty(ctx, r) })
	if errors.Is(err, os.ErrPermission) || errors.Is(err, errors.ErrUnsupported) { // NFS with root_squash is the usual cause.
		err = fmt.Errorf("%w: to leave the volume empty, set nocopy in the Compose file, or remove the path from fillVolumes", err)
	}
	return err
}

// use locks a directory, finishes what a crash has left in it, and calls do.
func (f *Filler) use(ctx context.Context, path string, do func(volume) error) error {
	dir, err := os.OpenFile(path, unix.O_RDONLY|unix.O_DIRECTORY, 0)
	if errors.Is(err, unix.ENOTDIR) { // The subPath is a file.
		return nil
	}
	if err != nil {
		return err
	}
	defer dir.Close()
	var st unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &st); err != nil {
		return err
	}
	// A container could hold a lock on the directory itself.
	unlock, err := f.locks.Lock(ctx, fmt.Sprint(st.Dev, ":", st.Ino))
	if err != nil {
		return err
	}
	defer unlock()
	v := volume{dir, fmt.Sprintf("%s%.8x", stagingPrefix, sha256.Sum256([]byte(f.Node)))}
	if err := v.remove(v.staging); err != nil {
		return err
	}
	if err := v.complete(); err != nil {
		return err
	}
	err = do(v)
	return errors.Join(err, v.remove(v.staging))
}

func (v volume) fillIfEmpty(ctx context.Context, r Request) error {
	if empty, err := v.isEmpty(); !empty {
		return err
	}
	source, err := r.Image.directory(r.Path)
	if err != nil {
		return err
	}
	if source == "" {
		return v.applyDefaultMode()
	}
	if r.FSGroup != nil {
		if in, _ := safedir.InGroup(pathOf(v.File), int(*r.FSGroup)); !in { // fsGroup does not apply to every volume.
			r.FSGroup = nil
		}
	}
	if err := v.stage(ctx, source, r); err != nil {
		return err
	}
	_, err = v.commit()
	return err
}

// commit moves the staged copy into place, unless a running container or another node has written files meanwhile.
func (v volume) commit() (done bool, err error) {
	empty, err := v.isEmpty()
	if err == nil && empty {
		err = os.NewSyscallError("commit the copy", unix.Renameat(v.fd(), v.staging, v.fd(), committed))
	}
	if err == nil {
		err = v.complete()
	}
	return empty && err == nil, err
}

func (v volume) fd() int { return int(v.Fd()) }

// isEmpty ignores uncommitted copies, and the lost+found of a new file system.
func (v volume) isEmpty() (bool, error) {
	if _, err := v.Seek(0, io.SeekStart); err != nil {
		return false, err
	}
	for {
		names, err := v.Readdirnames(1)
		if errors.Is(err, io.EOF) {
			return true, nil
		}
		if err != nil || (names[0] != "lost+found" && !strings.HasPrefix(names[0], stagingPrefix)) {
			return false, err
		}
	}
}

// remove deletes an entry. It checks first, because a read-only file system rejects the removal of a missing one.
func (v volume) remove(name string) error {
	path := filepath.Join(v.Name(), name)
	if _, err := os.Lstat(path); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return safedir.Remove(path)
}

// complete moves a committed copy into place, if there is one. It can be repeated after a crash at any point.
func (v volume) complete() error {
	commit, err := openDir(v.File, committed)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, unix.ENOTDIR) {
		return nil
	}
	if err != nil {
		return err
	}
	defer commit.Close()
	if err := v.removeStagings(); err != nil {
		return err
	}
	if err := v.moveUp(commit); err != nil {
		return err
	}
	return v.remove(committed)
}

// removeStagings removes the copies of other nodes, which then cannot commit them.
func (v volume) removeStagings() error {
	entries, err := os.ReadDir(pathOf(v.File))
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), stagingPrefix) {
			err = errors.Join(err, v.remove(e.Name()))
		}
	}
	return err
}

func (v volume) moveUp(commit *os.File) error {
	copied, err := openDir(commit, files)
	if errors.Is(err, os.ErrNotExist) { // Only the removal was interrupted.
		return nil
	}
	if err != nil {
		return err
	}
	defer copied.Close()
	names, err := copied.Readdirnames(0)
	if err != nil {
		return err
	}
	for _, name := range names {
		if strings.HasPrefix(name, committed) { // An image must not pass for a copy in progress.
			continue
		}
		if err := move(copied, v.File, name); err != nil {
			return fmt.Errorf("move %.200q into the volume: %w", name, err)
		}
	}
	return v.applyOwnerOf(copied)
}

// move skips a name that the target has, or that another node has moved.
func move(from, to *os.File, name string) error {
	source, target := int(from.Fd()), int(to.Fd())
	err := unix.Renameat2(source, name, target, name, unix.RENAME_NOREPLACE)
	if errors.Is(err, unix.EINVAL) { // NFS does not support the flag.
		if err = unix.Fstatat(target, name, &unix.Stat_t{}, unix.AT_SYMLINK_NOFOLLOW); errors.Is(err, unix.ENOENT) {
			err = unix.Renameat(source, name, target, name)
		}
	}
	if errors.Is(err, unix.EEXIST) || errors.Is(err, unix.ENOENT) {
		return nil
	}
	return err
}

// openDir fails with ENOTDIR for a symlink.
func openDir(parent *os.File, name string) (*os.File, error) {
	fd, err := unix.Openat(int(parent.Fd()), name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: name, Err: err}
	}
	return os.NewFile(uintptr(fd), name), nil
}

// pathOf returns a path to an open directory that is unaffected by renames and symlinks.
func pathOf(dir *os.File) string { return fmt.Sprintf("/proc/self/fd/%d/.", dir.Fd()) }
