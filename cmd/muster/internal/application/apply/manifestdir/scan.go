package manifestdir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/cmd/muster/internal/client/manifest"
)

// The limits of a directory, with its subdirectories.
const (
	maxEntries   = 5000 // of any kind
	maxFiles     = 500
	maxFileSize  = 8 << 20
	maxTotalSize = 32 << 20
)

// version changes whenever a file's content, owner or mode does, or a symlink selects another file.
type version struct {
	device, inode uint64
	size          int64
	changed       syscall.Timespec
	// problem, if not empty, is why the path cannot be used.
	problem string
}

func versionOf(info fs.FileInfo) version {
	stat := info.Sys().(*syscall.Stat_t)
	return version{device: stat.Dev, inode: stat.Ino, size: stat.Size, changed: stat.Ctim}
}

// scanner lists the manifests below root.
type scanner struct {
	root    string
	found   map[string]version // by relative path
	visited map[[2]uint64]bool // directories, which symlinks may lead to twice
	entries int
	size    int64
}

// scan returns the manifests in a directory, and the paths that have a problem. A missing directory is empty.
func scan(root string) map[string]version {
	if _, err := os.Lstat(root); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	s := &scanner{root: root, found: map[string]version{}, visited: map[[2]uint64]bool{}}
	if err := s.visit("."); err != nil {
		s.found["."] = version{problem: err.Error()}
	}
	return s.found
}

var errTooMany = fmt.Errorf("the directory exceeds the limit of %d manifests, %d MiB or %d entries, and the remaining files are skipped: apply some with muster apply",
	maxFiles, maxTotalSize>>20, maxEntries)

// visit adds a file or a directory. It follows symlinks.
func (s *scanner) visit(name string) error {
	path := filepath.Join(s.root, name)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s is a symlink to a missing file: restore the file, or remove the symlink", path)
	}
	if err != nil {
		return err
	}
	switch v := versionOf(info); {
	case info.IsDir():
		if id := [2]uint64{v.device, v.inode}; !s.visited[id] {
			s.visited[id] = true
			return s.directory(name)
		}
	case name == ".":
		return fmt.Errorf("%s is not a directory: correct --manifests-dir", path)
	case !manifest.HasExtension(name):
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file: remove it", path)
	case v.size > maxFileSize:
		return fmt.Errorf("%s is larger than %d MiB: split it", path, maxFileSize>>20)
	case s.size+v.size > maxTotalSize:
		return errTooMany
	default:
		s.found[name], s.size = v, s.size+v.size
	}
	return nil
}

func (s *scanner) directory(name string) error {
	dir, err := os.OpenFile(filepath.Join(s.root, name), os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	children, err := dir.Readdirnames(maxEntries + 1)
	_ = dir.Close()
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	s.entries += len(children)
	if s.entries > maxEntries {
		return errTooMany
	}
	slices.Sort(children)
	for _, child := range children {
		// The other files of such a directory are patches and templates, which must not be applied as they are.
		if err := manifest.RejectToolInput(filepath.Join(dir.Name(), child)); err != nil {
			return err
		}
	}
	for _, child := range children {
		if _, skipped := slices.BinarySearch(children, child+".skip"); skipped || strings.HasPrefix(child, ".") {
			continue
		}
		if len(s.found) >= maxFiles && manifest.HasExtension(child) {
			return errTooMany
		}
		child = filepath.Join(name, child)
		if err := s.visit(child); errors.Is(err, errTooMany) {
			return err
		} else if err != nil && len(s.found) <= maxFiles {
			s.found[child] = version{problem: err.Error()}
		}
	}
	return nil
}

// errChanged means that a file is no longer the version that was scanned.
var errChanged = errors.New("the file has changed")

// read returns the content of one version of a file, if only administrators can have written it.
func read(path string, want version) ([]byte, error) {
	if want.problem != "" {
		return nil, errors.New(want.problem)
	}
	target, err := resolve(path)
	if err != nil {
		return nil, err
	}
	file, err := os.OpenFile(target, os.O_RDONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW, 0)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	// The kernel denies a read lease while the file is open for writing. Other errors mean that leases are
	// unavailable. Closing the file releases the lease.
	if _, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK); errors.Is(err, unix.EAGAIN) && !isRemote(file) {
		return nil, fmt.Errorf("%s is still open for writing: wait for the program that writes it", path)
	}
	content, err := io.ReadAll(io.LimitReader(file, want.size))
	if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err != nil || versionOf(info) != want {
		return nil, errChanged
	}
	return content, nil
}

// isRemote reports whether a file is on NFS or SMB, which also deny a lease for other reasons.
func isRemote(file *os.File) bool {
	var stat unix.Statfs_t
	return unix.Fstatfs(int(file.Fd()), &stat) == nil &&
		slices.Contains([]int64{unix.NFS_SUPER_MAGIC, unix.CIFS_SUPER_MAGIC, unix.SMB2_SUPER_MAGIC}, stat.Type)
}

// maxSymlinks is the kernel's limit for one path.
const maxSymlinks = 40

// resolve returns an absolute path without its symlinks, and checks the writers of everything on the way.
// Checking only the path and its target would let the owner of a symlink between them select another file.
func resolve(path string) (resolved string, err error) {
	resolved = "/"
	for rest, links := strings.Split(path, "/"), 0; len(rest) > 0; {
		next := filepath.Join(resolved, rest[0])
		info, err := os.Lstat(next)
		if err != nil {
			return "", err
		}
		if err := checkWriters(next, info); err != nil {
			return "", err
		}
		rest = rest[1:]
		if info.Mode()&fs.ModeSymlink == 0 {
			resolved = next
			continue
		}
		links++
		if links > maxSymlinks {
			return "", fmt.Errorf("resolve %s: %w", path, unix.ELOOP)
		}
		target, err := os.Readlink(next)
		if err != nil {
			return "", err
		}
		rest = append(strings.Split(target, "/"), rest...)
		if filepath.IsAbs(target) {
			resolved = "/"
		}
	}
	return resolved, nil
}

// checkWriters returns an error if a user other than root and this process's user can change a file, a directory
// or a symlink.
func checkWriters(path string, info fs.FileInfo) error {
	const risk = "anyone who can write manifests controls the cluster"
	if owner := int(info.Sys().(*syscall.Stat_t).Uid); owner != 0 && owner != os.Geteuid() {
		return fmt.Errorf("%s belongs to user %d, and %s: run chown -h root %[1]s", path, owner, risk)
	}
	// In a sticky directory such as /tmp, other users cannot replace entries, and their own fail the test above.
	sticky := info.IsDir() && info.Mode()&fs.ModeSticky != 0
	if info.Mode()&0o022 != 0 && !sticky && info.Mode()&fs.ModeSymlink == 0 {
		return fmt.Errorf("%s is writable by other users, and %s: run chmod go-w %[1]s", path, risk)
	}
	return nil
}
