// Package filetree reads, creates and mirrors the files of a volume.
//
// A pod may change a tree while it is read, and entries may come from a
// hostile peer or repository. Every access is therefore relative to an open
// directory, follows no symlink and crosses no mount. Only the path of a tree's
// root is trusted. The package builds everywhere, but works only on Linux.
package filetree

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/musterhq/muster/internal/process/budget"
)

// Root is the path of a tree's top directory.
const Root = "."

// SingleFile is the only name in a tree whose source is a regular file instead of a directory.
const SingleFile = ".muster-file"

// These limits bound the memory and file descriptors that a tree can cost.
const (
	MaxDepth      = 2048     // components of a path
	MaxPath       = 64 << 10 // bytes of a path
	MaxXattrBytes = 1 << 20  // bytes of the names and values of one file's attributes
	// MaxNameBytes covers the names in a directory and its ancestors, and the paths of all hard-linked files.
	MaxNameBytes = 256 << 20
	// MaxOpenXattrBytes covers the attributes of a directory and its ancestors.
	MaxOpenXattrBytes = 32 << 20
	// MaxEntries is the number of names in a tree.
	MaxEntries = 50_000_000
	// MaxChanged is how many entries may change between the start of a walk and their visit. A pod could otherwise
	// extend the tree ahead of the walk forever.
	MaxChanged = 1_000_000
)

var (
	// ErrEntries reports that a tree exceeds MaxEntries.
	ErrEntries = budget.Exceeded("the volume exceeds the limit of %d million files: split the volume", MaxEntries/1_000_000)
	// ErrPath reports that a path exceeds MaxDepth or MaxPath.
	ErrPath = budget.Exceeded("the path exceeds %d components or %d bytes: move the directory up, or shorten the names", MaxDepth, MaxPath)

	errXattrs     = budget.Exceeded("extended attributes exceed %d bytes: remove some of them", MaxXattrBytes)
	errOpenXattrs = budget.Exceeded(
		"the extended attributes of a directory and its ancestors exceed %d MiB: remove some of them", MaxOpenXattrBytes>>20)
)

// ErrChanged reports that a file was removed, replaced or leased while it was read.
var ErrChanged = errors.New("file changed while it was read")

// Entry describes one name in a tree.
type Entry struct {
	// Path is Root, or names separated by slashes, such as "a/b". Names need not be UTF-8.
	Path string
	// Mode has the type, the permissions, and the setuid, setgid and sticky bits.
	Mode     fs.FileMode
	UID, GID uint32
	// Size is the length of a regular file in bytes, and zero for other types.
	Size                int64
	ModTime, AccessTime time.Time
	// Target is the content of a symlink.
	Target string
	// Device is the st_rdev of a device file.
	Device uint64
	// Xattrs are the extended attributes, including ACLs, sorted by name.
	// Muster's own, trusted.muster.*, are neither read nor written.
	Xattrs []Xattr
	// LinkTo is the path of an earlier entry of which this one is a hard link.
	LinkTo string

	// The remaining fields describe the source. A Builder ignores them.
	ChangeTime time.Time
	// FileSystem is st_dev. It differs between btrfs subvolumes and snapshots.
	FileSystem   uint64
	Inode, Links uint64
}

// Xattr is an extended attribute.
type Xattr struct {
	Name  string
	Value []byte
}

// xattrCost estimates the memory of the entry's attributes.
func (e Entry) xattrCost() (bytes int) {
	for _, x := range e.Xattrs {
		bytes += len(x.Name) + len(x.Value) + 48
	}
	return bytes
}

// Stamp identifies a version of a file in a tree that is at rest.
type Stamp struct {
	Inode                     uint64
	Size, ModTime, ChangeTime int64
}

// Stamp returns the entry's stamp.
func (e Entry) Stamp() Stamp {
	return Stamp{e.Inode, e.Size, e.ModTime.UnixNano(), e.ChangeTime.UnixNano()}
}

// HasContent reports whether the entry is the first name of a regular file.
func (e Entry) HasContent() bool { return e.Mode.IsRegular() && e.LinkTo == "" }

// WalkFunc receives an entry. If the entry is a regular file, open opens it for
// reading, or returns ErrChanged. Call open only before the WalkFunc returns.
// The caller of open closes the file, and may do so later.
type WalkFunc func(e Entry, open func() (*os.File, error)) error

// Extent is a range of a file, in bytes.
type Extent struct {
	Offset, Length int64
	// Hole is true if the range holds no data and reads as zeros.
	Hole bool
}

// IsZero reports whether p holds only zeros.
func IsZero(p []byte) bool {
	return len(p) == 0 || (p[0] == 0 && bytes.Equal(p[1:], p[:len(p)-1]))
}

// ValidName reports whether name can be one component of a path. Check untrusted
// names before you join them.
func ValidName(name string) bool {
	return name != "" && name != "." && name != ".." && len(name) <= 255 && !strings.ContainsAny(name, "/\x00")
}

func validPath(path string) bool {
	if len(path) > MaxPath || strings.Count(path, "/") >= MaxDepth {
		return false
	}
	for name := range strings.SplitSeq(path, "/") {
		if !ValidName(name) {
			return false
		}
	}
	return true
}

func (e Entry) validate() error {
	switch e.Mode.Type() {
	case fs.ModeSymlink:
		if e.LinkTo == "" && (e.Target == "" || len(e.Target) > 4095 || strings.Contains(e.Target, "\x00")) {
			return errors.New("invalid symlink target")
		}
	case 0, fs.ModeDir, fs.ModeNamedPipe, fs.ModeSocket, fs.ModeDevice, fs.ModeDevice | fs.ModeCharDevice:
	default:
		return errors.New("invalid file type")
	}
	size := 0
	for _, x := range e.Xattrs {
		if x.Name == "" || len(x.Name) > 255 || strings.Contains(x.Name, "\x00") || len(x.Value) > 64<<10 {
			return errors.New("invalid extended attribute")
		}
		size += len(x.Name) + len(x.Value)
	}
	switch {
	case e.Path == Root && !e.Mode.IsDir(), e.Path != Root && !validPath(e.Path):
		return errors.New("invalid path")
	case e.Size < 0:
		return errors.New("negative size")
	case size > MaxXattrBytes:
		return errXattrs
	case e.LinkTo != "" && (e.Mode.IsDir() || !validPath(e.LinkTo) || !before(e.LinkTo, e.Path)):
		return errors.New("invalid hard link")
	}
	return nil
}

// before reports whether Walk visits path a before path b. Neither is Root.
func before(a, b string) bool {
	return strings.ReplaceAll(a, "/", "\x00") < strings.ReplaceAll(b, "/", "\x00")
}

func split(path string) (dir, name string) {
	if dir, name, ok := strings.CutLast(path, "/"); ok {
		return dir, name
	}
	return Root, path
}

// wrap quotes and shortens the path, because a tenant chose it.
func wrap(op, path string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s %.200q: %w", op, path, err)
}

// Order checks that untrusted entries are valid and arrive in the order of
// Walk. The zero value expects the root.
type Order struct {
	open    []position
	entries int
}

type position struct {
	dir, last string
	// xattrs is the cost of the attributes of dir and its ancestors.
	xattrs int
}

// Next accepts an entry and returns the number of components of its path.
func (o *Order) Next(e Entry) (depth int, err error) {
	if err := e.validate(); err != nil {
		return 0, wrap("check", e.Path, err)
	}
	if e.Path != Root {
		depth = strings.Count(e.Path, "/") + 1
	}
	dir, name := split(e.Path)
	switch {
	case depth == 0 && len(o.open) == 0:
	case depth > 0 && depth <= len(o.open) && o.open[depth-1].dir == dir && o.open[depth-1].last < name:
		o.open = o.open[:depth]
		o.open[depth-1].last = name
	default:
		return 0, wrap("check", e.Path, errors.New("entry is repeated, out of order or outside a directory"))
	}
	o.entries++
	if o.entries > MaxEntries+1 { // The root does not count.
		return 0, ErrEntries
	}
	if !e.Mode.IsDir() {
		return depth, nil
	}
	next := position{dir: e.Path, xattrs: e.xattrCost()}
	if depth > 0 {
		next.xattrs += o.open[depth-1].xattrs
	}
	if next.xattrs > MaxOpenXattrBytes {
		return 0, wrap("check", e.Path, errOpenXattrs)
	}
	o.open = append(o.open, next)
	return depth, nil
}
