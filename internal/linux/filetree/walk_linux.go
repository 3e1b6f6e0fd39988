package filetree

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/process/budget"
)

// Walk calls visit for the root and for everything in it: a directory before
// its content, and names in the order of their bytes. It omits mount points and
// files that disappear meanwhile. If visit returns fs.SkipDir for a directory,
// Walk skips the content. Any other error ends the walk and is returned.
func Walk(ctx context.Context, dir string, visit WalkFunc) error {
	var order Order // What is read must also be accepted when it is written.
	w := walker{visit: func(e Entry, p place) error {
		if err := p.complete(&e); errors.Is(err, ErrChanged) && !e.Mode.IsDir() {
			return errOmit
		} else if err != nil {
			return err
		}
		if _, err := order.Next(e); err != nil {
			return err
		}
		return visit(e, func() (*os.File, error) { return p.open(e) })
	}}
	return w.run(ctx, dir)
}

// errOmit is a visitor's report that it skipped a file that disappeared.
var errOmit = errors.New("omit file")

var errGrowing = budget.Exceeded(
	"more than %d million files changed while the volume was read: try again when its pods write less", MaxChanged/1_000_000)

type walker struct {
	// visit receives entries without Target and Xattrs.
	visit func(Entry, place) error
	links map[inodeID]string
	// held estimates the memory for names and links.
	held   int
	memory *budget.Account
	// entries counts the names, and changed those with a ctime after started.
	entries, changed int
	started          time.Time
	// raced is set once a file has been omitted because it changed.
	raced bool
}

func (w *walker) run(ctx context.Context, dir string) error {
	w.links, w.memory, w.started = map[inodeID]string{}, budget.Open(ctx), kernelTime()
	defer w.memory.Close()
	info, err := os.Lstat(dir)
	if err == nil && info.Mode().IsRegular() {
		return w.singleFile(ctx, dir)
	}
	root, err := openRoot(dir)
	if err != nil {
		return err
	}
	defer root.close()
	return w.directory(ctx, root, Root, 0)
}

// singleFile visits a root that never changes, and then the file as SingleFile. The file's neighbors have no effect on the walk.
func (w *walker) singleFile(ctx context.Context, file string) error {
	parent, err := openRoot(filepath.Dir(file))
	if err != nil {
		return err
	}
	defer parent.close()
	epoch := time.Unix(0, 0)
	root := Entry{
		Path: Root, Mode: fs.ModeDir | 0o700, UID: uint32(os.Geteuid()), GID: uint32(os.Getegid()),
		ModTime: epoch, AccessTime: epoch, ChangeTime: epoch,
	}
	if err := w.visit(root, place{directory: parent}); err != nil {
		return err
	}
	err = w.file(ctx, place{parent, filepath.Base(file)}, SingleFile, 1)
	if errors.Is(err, errOmit) {
		return wrap("read", file, ErrChanged) // An empty tree would displace the copies that have the file.
	}
	return err
}

func (w *walker) hold(bytes int) error {
	if w.held+bytes > MaxNameBytes {
		return errNames
	}
	if err := w.memory.Take(int64(bytes)); err != nil {
		return err
	}
	w.held += bytes
	return nil
}

func (w *walker) release(bytes int) {
	w.held -= bytes
	w.memory.Release(int64(bytes))
}

func (w *walker) count(e Entry) error {
	// A ctime in the future stems from a clock that was set back.
	if e.ChangeTime.After(w.started) && !e.ChangeTime.After(time.Now()) {
		w.changed++
	}
	w.entries++
	switch {
	case w.entries > MaxEntries:
		return ErrEntries
	case w.changed > MaxChanged:
		return errGrowing
	}
	return nil
}

func (w *walker) directory(ctx context.Context, d directory, path string, depth int) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	e, err := d.stat("")
	if err != nil && !errors.Is(err, errMount) {
		return wrap("stat", path, err)
	}
	e.Path = path
	if err := w.visit(e, place{directory: d}); errors.Is(err, fs.SkipDir) {
		return nil
	} else if err != nil {
		return err
	}
	size := 0
	defer func() { w.release(size) }()
	names, err := d.list(func(bytes int) error {
		if size == 0 {
			bytes += len(path)
		}
		if err := w.hold(bytes); err != nil {
			return err
		}
		size += bytes
		return ctx.Err()
	})
	if errors.Is(err, unix.ENOENT) && depth > 0 {
		w.raced = true
	} else if err != nil {
		return wrap("list", path, err)
	}
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := w.file(ctx, place{d, name}, join(path, name), depth+1); errors.Is(err, errOmit) {
			w.raced = true
		} else if err != nil {
			return err
		}
	}
	return nil
}

func (w *walker) file(ctx context.Context, p place, path string, depth int) error {
	if depth > MaxDepth || len(path) > MaxPath {
		return wrap("read", path, ErrPath)
	}
	e, err := p.stat(p.name)
	if err == nil {
		err = w.count(e)
	}
	var child directory
	if err == nil && e.Mode.IsDir() {
		child, err = p.child(p.name)
	}
	switch {
	case errors.Is(err, errMount):
		return nil
	case replaced(err):
		return errOmit
	case err != nil:
		return wrap("read", path, err)
	case e.Mode.IsDir():
		defer child.close()
		return w.directory(ctx, child, path, depth)
	}
	e.Path = path
	if e.Links > 1 {
		e.LinkTo = w.links[e.id()]
	}
	if err := w.visit(e, p); err != nil {
		return err
	}
	if e.Links > 1 && e.LinkTo == "" {
		w.links[e.id()] = path
		return wrap("read", path, w.hold(len(path)+48))
	}
	return nil
}

// replaced reports whether err means that a name no longer refers to a file of the expected type.
func replaced(err error) bool {
	return errors.Is(err, unix.ENOENT) || errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) || errors.Is(err, ErrChanged)
}

// complete reads the entry's target and attributes.
func (p place) complete(e *Entry) (err error) {
	if e.Mode.Type() == fs.ModeSymlink {
		if e.Target, err = p.readlink(p.name); errors.Is(err, unix.EINVAL) {
			err = ErrChanged
		}
	}
	if err == nil {
		e.Xattrs, err = p.xattrs()
	}
	if err == nil && len(e.Xattrs) > 0 && p.name != "" {
		// The attributes of a replacement, such as an ACL, may be invalid for this type.
		var now Entry
		if now, err = p.stat(p.name); err == nil && (now.id() != e.id() || now.Mode.Type() != e.Mode.Type()) {
			err = ErrChanged
		}
	}
	if replaced(err) {
		err = ErrChanged
	}
	return wrap("read", e.Path, err)
}

func (p place) open(e Entry) (*os.File, error) {
	f, now, err := p.openRegular(p.name, unix.O_RDONLY)
	if err == nil && now.id() != e.id() {
		_ = f.Close()
		err = ErrChanged
	}
	if replaced(err) || errors.Is(err, unix.EWOULDBLOCK) {
		err = ErrChanged
	}
	if err != nil {
		return nil, wrap("open", e.Path, err)
	}
	return f, nil
}

// Reader opens the files of a tree by path.
type Reader struct {
	root directory
	// parent is the directory of the previous file, if parentPath is set.
	parent     directory
	parentPath string
}

// NewReader opens the tree at dir.
func NewReader(dir string) (*Reader, error) {
	root, err := openRoot(dir)
	if err != nil {
		return nil, err
	}
	return &Reader{root: root}, nil
}

// Open opens a regular file and describes it, without Xattrs and LinkTo. The
// error is fs.ErrNotExist if the path is missing, is of another type, or leads
// through a symlink. Open is not safe for concurrent use.
func (r *Reader) Open(path string) (f *os.File, e Entry, err error) {
	if !validPath(path) {
		return nil, e, wrap("open", path, fs.ErrInvalid)
	}
	dir, name := split(path)
	if dir != r.parentPath {
		r.closeParent()
		if r.parent, err = r.root.descend(dir); err == nil {
			r.parentPath = dir
		}
	}
	if err == nil {
		f, e, err = r.parent.openRegular(name, unix.O_RDONLY)
	}
	if replaced(err) {
		err = fs.ErrNotExist
	}
	e.Path = path
	return f, e, wrap("open", path, err)
}

func (r *Reader) closeParent() {
	if r.parentPath != "" {
		r.parent.close()
		r.parentPath = ""
	}
}

// Close releases the tree. Open files stay open.
func (r *Reader) Close() {
	r.closeParent()
	r.root.close()
}

func join(dir, name string) string {
	if dir == Root {
		return name
	}
	return dir + "/" + name
}
