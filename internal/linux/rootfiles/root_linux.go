package rootfiles

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// maxSymlinks is the kernel's limit for one path.
	maxSymlinks = 40
	// maxDepth limits the directories that an operation keeps open.
	maxDepth = 256
)

var errKernelFiles = errors.New("the files of /proc, /sys and other kernel file systems cannot be copied")

// kernelFileSystems have files that are interfaces of the kernel. The kernel would evaluate an access to them against the
// agent's process and namespaces.
var kernelFileSystems = []uint32{
	unix.PROC_SUPER_MAGIC, unix.SYSFS_MAGIC, unix.CGROUP_SUPER_MAGIC, unix.CGROUP2_SUPER_MAGIC, unix.DEVPTS_SUPER_MAGIC,
	unix.DEBUGFS_MAGIC, unix.TRACEFS_MAGIC, unix.SECURITYFS_MAGIC, unix.SELINUX_MAGIC, unix.BPF_FS_MAGIC, unix.NSFS_MAGIC,
	unix.EFIVARFS_MAGIC, unix.BINFMTFS_MAGIC, unix.PSTOREFS_MAGIC, mqueueMagic, configfsMagic, fusectlMagic,
}

const (
	mqueueMagic   = 0x19800202
	configfsMagic = 0x62656570
	fusectlMagic  = 0x65735543
)

// Root is the root directory of a container.
type Root struct {
	fd int
	// descriptors is the host's /proc/self/fd, through which a checked file is opened for its content.
	descriptors int
	ids         IDRange
	user        User
}

// Open treats a directory as the root of a container that runs as the caller.
func Open(dir string) (*Root, error) { return openRoot(dir, func() error { return nil }) }

// openRoot opens dir after join has changed the thread's view of the files.
func openRoot(dir string, join func() error) (r *Root, err error) {
	const flags = unix.O_PATH | unix.O_DIRECTORY | unix.O_CLOEXEC
	r = &Root{user: User{UID: uint32(os.Geteuid()), GID: uint32(os.Getegid())}}
	if r.descriptors, err = unix.Open("/proc/self/fd", flags, 0); err != nil {
		return nil, &fs.PathError{Op: "open", Path: "/proc/self/fd", Err: err}
	}
	if err = join(); err == nil {
		r.fd, err = unix.Open(dir, flags, 0)
	}
	if err != nil {
		_ = unix.Close(r.descriptors)
		return nil, err
	}
	return r, nil
}

// Close releases the directory.
func (r *Root) Close() {
	_ = unix.Close(r.fd)
	_ = unix.Close(r.descriptors)
}

// node is a file of any type that is open with O_PATH, which neither reads it nor calls a device's driver.
type node struct {
	root *Root
	fd   int
	// path is absolute in the container, and has no symlink before its last element.
	path     string
	stat     unix.Stat_t
	isKernel bool
}

func (n *node) close() {
	if n != nil {
		_ = unix.Close(n.fd)
	}
}

func (n *node) is(kind uint32) bool { return n.stat.Mode&unix.S_IFMT == kind }

// isForeign reports whether the owner is outside the container's user namespace, so that its capabilities do not apply.
func (n *node) isForeign() bool {
	_, hasUser := n.root.ids.fromHost(n.stat.Uid)
	_, hasGroup := n.root.ids.fromHost(n.stat.Gid)
	return !hasUser || !hasGroup
}

// permit makes the checks that the kernel cannot, because the thread is in the host's user namespace. need has bits such
// as unix.R_OK.
func (n *node) permit(need uint32) error {
	if n.isKernel {
		return errKernelFiles
	}
	if n.isForeign() && n.stat.Mode&need != need {
		return unix.EACCES
	}
	return nil
}

func (r *Root) openNode(dir int, name, fullPath string) (*node, error) {
	fd, err := unix.Openat(dir, name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	n := &node{root: r, fd: fd, path: fullPath}
	var system unix.Statfs_t
	if err := errors.Join(unix.Fstat(fd, &n.stat), unix.Fstatfs(fd, &system)); err != nil {
		n.close()
		return nil, err
	}
	n.isKernel = slices.Contains(kernelFileSystems, uint32(system.Type))
	return n, nil
}

// child opens one entry of a directory. name is neither ".." nor a path.
func (n *node) child(name string) (*node, error) {
	if !n.is(unix.S_IFDIR) {
		return nil, unix.ENOTDIR
	}
	if err := n.permit(unix.X_OK); err != nil {
		return nil, err
	}
	return n.root.openNode(n.fd, name, path.Join(n.path, name))
}

// open opens the content of a regular file or a directory. flag is unix.O_RDONLY or unix.O_WRONLY.
func (n *node) open(flag int) (*os.File, error) {
	if !n.is(unix.S_IFREG) && !n.is(unix.S_IFDIR) {
		return nil, errors.New("not a regular file")
	}
	need := uint32(unix.R_OK)
	if flag == unix.O_WRONLY {
		need = unix.W_OK
	}
	if err := n.permit(need); err != nil {
		return nil, err
	}
	fd, err := unix.Openat(n.root.descriptors, strconv.Itoa(n.fd), flag|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), n.path), nil
}

func (n *node) readlink() (string, error) {
	target := make([]byte, unix.PathMax)
	length, err := unix.Readlinkat(n.fd, "", target)
	return string(target[:max(length, 0)]), err
}

// walk is the state of the resolution of a path.
type walk struct {
	// opened begins with the root, and ends with the present position.
	opened   []*node
	left     []string
	symlinks int
}

// resolve opens a path. follow applies to a symlink in the last element. If an element is missing, missing is the path
// after the symlinks so far.
func (r *Root) resolve(name string, follow bool) (n *node, missing string, err error) {
	top, err := r.openNode(r.fd, ".", "/")
	if err != nil {
		return nil, "", err
	}
	w := &walk{opened: []*node{top}, left: elements(name)}
	defer w.leave(0)
	for len(w.left) > 0 {
		missing = path.Join(w.position().path, path.Join(w.left...))
		if err := w.step(follow); err != nil {
			return nil, missing, err
		}
	}
	n = w.position()
	if n.isKernel {
		return nil, "", errKernelFiles
	}
	w.opened = w.opened[:len(w.opened)-1]
	return n, "", nil
}

func elements(name string) []string {
	return slices.DeleteFunc(strings.Split(name, "/"), func(e string) bool { return e == "" || e == "." })
}

func (w *walk) position() *node { return w.opened[len(w.opened)-1] }

// leave closes all but the first depth directories.
func (w *walk) leave(depth int) {
	for _, n := range w.opened[depth:] {
		n.close()
	}
	w.opened = w.opened[:depth]
}

func (w *walk) step(follow bool) error {
	name := w.left[0]
	w.left = w.left[1:]
	if name == ".." {
		w.leave(max(len(w.opened)-1, 1))
		return nil
	}
	if len(w.opened) > maxDepth {
		return unix.ENAMETOOLONG
	}
	next, err := w.position().child(name)
	if err != nil {
		return err
	}
	if !next.is(unix.S_IFLNK) || (len(w.left) == 0 && !follow) {
		w.opened = append(w.opened, next)
		return nil
	}
	defer next.close()
	return w.follow(next)
}

func (w *walk) follow(symlink *node) error {
	w.symlinks++
	if w.symlinks > maxSymlinks {
		return unix.ELOOP
	}
	target, err := symlink.readlink()
	if path.IsAbs(target) {
		w.leave(1)
	}
	w.left = append(elements(target), w.left...)
	return err
}

// directory opens a path that must lead to a directory.
func (r *Root) directory(name string) (*node, error) {
	n, _, err := r.resolve(name, true)
	if err == nil && !n.is(unix.S_IFDIR) {
		n.close()
		return nil, unix.ENOTDIR
	}
	return n, err
}

func isMissing(err error) bool { return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) }

// failure adds the operation and the path to an error that lacks them.
func failure(operation, name string, err error) error {
	if _, described := errors.AsType[*fs.PathError](err); err == nil || described {
		return err
	}
	return &fs.PathError{Op: operation, Path: name, Err: err}
}
