package filetree

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/process/budget"
)

var (
	errMount = errors.New("is a mount point")
	errNames = budget.Exceeded(
		"file names and the paths of hard links exceed %d MiB: split large directories, or remove hard links", MaxNameBytes>>20)
	errNoProc = errors.New("/proc is not mounted")
)

// directory is an open directory. Its methods take one name, never a path.
type directory struct {
	fd         int
	fileSystem uint64
}

type inodeID struct{ fileSystem, inode uint64 }

func (e Entry) id() inodeID { return inodeID{e.FileSystem, e.Inode} }

func openRoot(path string) (directory, error) {
	d, err := directory{fd: unix.AT_FDCWD}.openDirectory(path)
	if err != nil && !errors.Is(err, errMount) {
		return d, wrap("open", path, err)
	}
	// Without /proc every file would appear to have been removed.
	if unix.Access(d.procPath(""), unix.F_OK) != nil {
		d.close()
		return d, wrap("open", path, errNoProc)
	}
	return d, nil
}

// openDirectory leaves the directory open if the error is errMount.
func (d directory) openDirectory(name string) (directory, error) {
	fd, err := openat(d.fd, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_NOATIME)
	if err != nil {
		return directory{}, err
	}
	e, err := directory{fd, d.fileSystem}.stat("")
	if err != nil && !errors.Is(err, errMount) {
		_ = unix.Close(fd)
	}
	return directory{fd, e.FileSystem}, err
}

func (d directory) child(name string) (directory, error) {
	child, err := d.openDirectory(name)
	if errors.Is(err, errMount) {
		child.close()
	}
	return child, err
}

// descend opens a directory by its valid path, of any length.
func (d directory) descend(path string) (directory, error) {
	at, err := d.openDirectory(".")
	if err != nil && !errors.Is(err, errMount) {
		return at, err
	}
	if path == Root {
		return at, nil
	}
	for path != "" {
		next, rest, err := at.step(path)
		at.close()
		if err != nil {
			return next, err
		}
		at, path = next, rest
	}
	return at, nil
}

// step opens the start of a path, and returns the rest. It lets the kernel resolve many components at a time, because a
// tree can have millions of hard links to a file that is thousands of directories deep.
func (d directory) step(path string) (_ directory, rest string, _ error) {
	if start := path[:min(len(path), unix.PathMax-1)]; strings.Contains(start, "/") {
		if start != path {
			start = start[:strings.LastIndexByte(start, '/')]
		}
		fd, err := unix.Openat2(d.fd, start, &unix.OpenHow{
			Flags:   unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC,
			Resolve: unix.RESOLVE_BENEATH | unix.RESOLVE_NO_SYMLINKS | unix.RESOLVE_NO_XDEV,
		})
		if err == nil {
			opened := directory{fd, d.fileSystem}
			defer opened.close()
			next, err := opened.child(".")
			return next, strings.TrimPrefix(path[len(start):], "/"), err
		}
		if replaced(err) {
			return directory{}, "", err
		}
	}
	// This explains a mount point, and works before Linux 5.6.
	name, rest, _ := strings.Cut(path, "/")
	next, err := d.child(name)
	return next, rest, err
}

func (d directory) close() { _ = unix.Close(d.fd) }

func openat(dir int, name string, flags int) (int, error) {
	for {
		fd, err := unix.Openat(dir, name, flags|unix.O_CLOEXEC, 0o600)
		switch {
		case errors.Is(err, unix.EPERM) && flags&unix.O_NOATIME != 0:
			flags &^= unix.O_NOATIME
		case !errors.Is(err, unix.EINTR):
			return fd, err
		}
	}
}

// procPath names a file for the system calls that take no directory.
func (d directory) procPath(name string) string {
	return "/proc/self/fd/" + strconv.Itoa(d.fd) + "/" + name
}

// names returns the sorted names. It can be called once.
func (d directory) names() ([]string, error) {
	size := 0
	return d.list(func(bytes int) error {
		size += bytes
		if size > MaxNameBytes {
			return errNames
		}
		return nil
	})
}

// list is like names, and calls hold with the memory that more names take.
func (d directory) list(hold func(bytes int) error) ([]string, error) {
	var names []string
	buf := make([]byte, 8<<10)
	for {
		n, err := unix.Getdents(d.fd, buf)
		if errors.Is(err, unix.EINTR) {
			continue
		} else if err != nil {
			return nil, err
		} else if n == 0 {
			slices.Sort(names)
			return slices.Compact(names), nil
		}
		if err := hold(n); err != nil {
			return nil, err
		}
		_, _, names = unix.ParseDirent(buf[:n], -1, names)
	}
}

// stat describes a file, or d itself if name is empty, without its path, target
// and attributes. With errMount, the entry describes the root of the mount.
func (d directory) stat(name string) (Entry, error) {
	var s unix.Statx_t
	const flags = unix.AT_SYMLINK_NOFOLLOW | unix.AT_NO_AUTOMOUNT | unix.AT_EMPTY_PATH
	if err := unix.Statx(d.fd, name, flags, unix.STATX_BASIC_STATS, &s); err != nil {
		return Entry{}, err
	}
	e := Entry{
		Mode: fileMode(uint32(s.Mode)), UID: s.Uid, GID: s.Gid,
		ModTime:    time.Unix(s.Mtime.Sec, int64(s.Mtime.Nsec)),
		AccessTime: time.Unix(s.Atime.Sec, int64(s.Atime.Nsec)),
		ChangeTime: time.Unix(s.Ctime.Sec, int64(s.Ctime.Nsec)),
		Device:     unix.Mkdev(s.Rdev_major, s.Rdev_minor),
		FileSystem: unix.Mkdev(s.Dev_major, s.Dev_minor), Inode: s.Ino, Links: uint64(s.Nlink),
	}
	if e.Mode.IsRegular() {
		e.Size = int64(s.Size)
	}
	// A nested btrfs subvolume has another device number, but belongs to the tree.
	// Kernels before 5.8 cannot tell it from a mount.
	if s.Attributes&unix.STATX_ATTR_MOUNT_ROOT != 0 ||
		(s.Attributes_mask&unix.STATX_ATTR_MOUNT_ROOT == 0 && e.Mode.IsDir() && e.FileSystem != d.fileSystem) {
		return e, errMount
	}
	return e, nil
}

func (d directory) readlink(name string) (string, error) {
	var buf [unix.PathMax]byte
	n, err := unix.Readlinkat(d.fd, name, buf[:])
	if err != nil {
		return "", err
	}
	return string(buf[:n]), nil
}

// openRegular opens a regular file. It checks the type through O_PATH first,
// because merely opening a device or FIFO has effects.
func (d directory) openRegular(name string, flags int) (*os.File, Entry, error) {
	handle, err := openat(d.fd, name, unix.O_PATH|unix.O_NOFOLLOW)
	if err != nil {
		return nil, Entry{}, err
	}
	defer directory{fd: handle}.close()
	e, err := directory{handle, d.fileSystem}.stat("")
	if err != nil {
		return nil, e, err
	} else if !e.Mode.IsRegular() {
		return nil, e, ErrChanged
	}
	// Without O_NONBLOCK, a pod's lease on the file would block the call.
	fd, err := openat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(handle), flags|unix.O_NONBLOCK|unix.O_NOATIME)
	if err != nil {
		return nil, e, err
	}
	return os.NewFile(uintptr(fd), "file"), e, nil
}

// remove removes a file or a directory with its content, until interrupted returns an error.
func (d directory) remove(name string, interrupted func() error) error {
	if err := interrupted(); err != nil {
		return err
	}
	if err := unix.Unlinkat(d.fd, name, 0); !errors.Is(err, unix.EISDIR) {
		return err
	}
	child, err := d.child(name)
	if err != nil {
		return err
	}
	defer child.close()
	names, err := child.names()
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := child.remove(name, interrupted); err != nil {
			return err
		}
	}
	return unix.Unlinkat(d.fd, name, unix.AT_REMOVEDIR)
}

// Flush makes the tree at dir durable, along with the rest of its file system.
func Flush(dir string) error {
	d, err := openRoot(dir)
	if err != nil {
		return err
	}
	defer d.close()
	return wrap("sync", dir, unix.Syncfs(d.fd))
}

// ReadPadded fills p from f at offset, with zeros beyond the end of the file.
func ReadPadded(f io.ReaderAt, p []byte, offset int64) error {
	n, err := f.ReadAt(p, offset)
	if errors.Is(err, io.EOF) {
		clear(p[n:])
		return nil
	}
	return err
}

type modeBits struct {
	unix uint32
	mode fs.FileMode
}

func fileTypes() [7]modeBits {
	return [...]modeBits{
		{unix.S_IFREG, 0}, {unix.S_IFDIR, fs.ModeDir}, {unix.S_IFLNK, fs.ModeSymlink},
		{unix.S_IFIFO, fs.ModeNamedPipe}, {unix.S_IFSOCK, fs.ModeSocket},
		{unix.S_IFBLK, fs.ModeDevice}, {unix.S_IFCHR, fs.ModeDevice | fs.ModeCharDevice},
	}
}

func specialBits() [3]modeBits {
	return [...]modeBits{{unix.S_ISUID, fs.ModeSetuid}, {unix.S_ISGID, fs.ModeSetgid}, {unix.S_ISVTX, fs.ModeSticky}}
}

func fileMode(bits uint32) fs.FileMode {
	mode := fs.FileMode(bits).Perm()
	for _, b := range fileTypes() {
		if bits&unix.S_IFMT == b.unix {
			mode |= b.mode
		}
	}
	for _, b := range specialBits() {
		if bits&b.unix != 0 {
			mode |= b.mode
		}
	}
	return mode
}

func unixMode(mode fs.FileMode) uint32 {
	bits := uint32(mode.Perm())
	for _, b := range fileTypes() {
		if mode.Type() == b.mode {
			bits |= b.unix
		}
	}
	for _, b := range specialBits() {
		if mode&b.mode != 0 {
			bits |= b.unix
		}
	}
	return bits
}
