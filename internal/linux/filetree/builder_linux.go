package filetree

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/unix"
)

// Builder creates a tree from untrusted entries, which must arrive in the order
// of Walk, starting with the root. Nothing else may change the tree meanwhile.
// Its methods are not safe for concurrent use.
type Builder struct {
	root  directory
	order Order
	stack []frame
	// interrupted can end the removal of a large directory.
	interrupted func() error
	// err is the first failure. It prevents Finish from succeeding.
	err error
}

// frame is a directory whose content is arriving.
type frame struct {
	directory
	entry Entry
	// old has the names from before that the entries have not yet passed.
	old []string
}

// NewBuilder builds a tree in dir, which must be an empty directory.
func NewBuilder(dir string) (*Builder, error) {
	b, err := NewUpdater(dir)
	if err != nil {
		return nil, err
	}
	names, err := b.root.names()
	if err == nil && len(names) > 0 {
		err = unix.ENOTEMPTY
	}
	if err != nil {
		b.Close()
		return nil, wrap("build tree in", dir, err)
	}
	return b, nil
}

// NewUpdater returns a Builder that changes the existing tree in dir to match
// the entries. It removes every file that has no entry.
func NewUpdater(dir string) (*Builder, error) {
	root, err := openRoot(dir)
	if err != nil {
		return nil, err
	}
	return &Builder{root: root, interrupted: func() error { return nil }}, nil
}

// Add creates an entry of any type. A regular file consists of one hole.
func (b *Builder) Add(e Entry) error {
	if e.HasContent() {
		f, err := b.Create(e)
		if err != nil {
			return err
		}
		return b.fail(f.Close())
	}
	p, old, err := b.advance(e)
	if err != nil {
		return err
	}
	switch {
	case e.Mode.IsDir():
		err = b.enter(p, old, e)
	case e.LinkTo != "":
		err = b.link(p, old, e)
	default:
		err = p.createSpecial(old, e)
	}
	return b.fail(wrap("create", e.Path, err))
}

// Create creates a regular file for an entry that HasContent. Close the file
// before you call Finish.
func (b *Builder) Create(e Entry) (*File, error) {
	p, old, err := b.advance(e)
	if err != nil {
		return nil, err
	}
	f, err := p.create(old, e)
	return f, b.fail(wrap("create", e.Path, err))
}

// Edit is like Create, but keeps the content of the regular file that must
// exist at the path. The file's other hard links change with it.
func (b *Builder) Edit(e Entry) (*File, error) {
	p, _, err := b.advance(e)
	if err != nil {
		return nil, err
	}
	f, err := p.edit(e)
	return f, b.fail(wrap("open", e.Path, err))
}

// Finish completes the remaining directories. The tree is durable only after Flush.
func (b *Builder) Finish() error {
	if b.err == nil && len(b.stack) == 0 {
		return errors.New("finish tree: no root entry")
	}
	return b.leave(0)
}

// Flush makes the tree durable. It reports any writeback error of the file
// system since the Builder was created.
func (b *Builder) Flush() error { return wrap("sync", Root, unix.Syncfs(b.root.fd)) }

// Close releases the Builder, whether or not it finished.
func (b *Builder) Close() {
	for _, f := range b.stack {
		f.close()
	}
	b.root.close()
	b.stack, b.root.fd, b.err = nil, -1, fs.ErrClosed
}

func (b *Builder) fail(err error) error {
	if b.err == nil {
		b.err = err
	}
	return err
}

// advance moves to the entry's directory, removes the old names that precede
// the entry, and describes the file that is in the entry's place, if any.
func (b *Builder) advance(e Entry) (p place, old *Entry, err error) {
	depth, err := b.order.Next(e)
	if err != nil {
		return p, nil, b.fail(err)
	}
	if depth > len(b.stack) {
		_ = b.fail(fs.ErrClosed)
	}
	if err := b.leave(depth); err != nil || depth == 0 {
		return place{b.root, "."}, nil, err
	}
	top := &b.stack[depth-1]
	_, name := split(e.Path)
	p = place{top.directory, name}
	for ; len(top.old) > 0 && top.old[0] <= name; top.old = top.old[1:] {
		if top.old[0] == name {
			old = new(Entry)
			if *old, err = p.stat(name); err == nil && old.Mode.IsDir() && !e.Mode.IsDir() {
				old, err = nil, top.remove(name, b.interrupted)
			}
		} else {
			err = top.remove(top.old[0], b.interrupted)
		}
		if err != nil {
			return p, nil, b.fail(wrap("replace", join(top.entry.Path, top.old[0]), err))
		}
	}
	return p, old, nil
}

// leave completes directories until depth of them remain.
func (b *Builder) leave(depth int) error {
	for b.err == nil && len(b.stack) > depth {
		top := b.stack[len(b.stack)-1]
		for _, name := range top.old {
			if err := top.remove(name, b.interrupted); err != nil {
				return b.fail(wrap("remove", join(top.entry.Path, name), err))
			}
		}
		b.err = wrap("finish", top.entry.Path, place{directory: top.directory}.setMetadata(top.entry))
		top.close()
		b.stack = b.stack[:len(b.stack)-1]
	}
	return b.err
}

func (b *Builder) enter(p place, old *Entry, e Entry) (err error) {
	f := frame{entry: e}
	exists := e.Path == Root || (old != nil && old.Mode.IsDir())
	if !exists {
		if err := p.vacate(old); err != nil {
			return err
		}
		if err := unix.Mkdirat(p.fd, p.name, 0o700); err != nil {
			return err
		}
	}
	if e.Path == Root {
		f.directory, err = b.root.descend(Root)
	} else {
		f.directory, err = p.child(p.name)
	}
	if err != nil {
		return err
	}
	if exists {
		f.old, err = f.names()
	}
	b.stack = append(b.stack, f)
	return err
}

func (b *Builder) link(p place, old *Entry, e Entry) error {
	dir, name := split(e.LinkTo)
	parent, err := b.root.descend(dir)
	if err != nil {
		return err
	}
	defer parent.close()
	first, err := parent.stat(name)
	if err != nil || (old != nil && old.id() == first.id()) {
		return err
	}
	if err := p.vacate(old); err != nil {
		return err
	}
	return unix.Linkat(parent.fd, name, p.fd, p.name, 0)
}

func (p place) vacate(old *Entry) error {
	if old == nil {
		return nil
	}
	return unix.Unlinkat(p.fd, p.name, 0)
}

// createSpecial creates a symlink, FIFO, socket or device.
func (p place) createSpecial(old *Entry, e Entry) (err error) {
	// An old file with several names may no longer be one file.
	same := old != nil && old.Mode.Type() == e.Mode.Type() && old.Device == e.Device && old.Links == 1
	symlink := e.Mode.Type() == fs.ModeSymlink
	if same && symlink {
		target, err := p.readlink(p.name)
		same = err == nil && target == e.Target
	}
	if !same {
		if err := p.vacate(old); err != nil {
			return err
		}
		if symlink {
			err = unix.Symlinkat(e.Target, p.fd, p.name)
		} else {
			err = unix.Mknodat(p.fd, p.name, unixMode(e.Mode.Type()|0o600), int(e.Device))
		}
		if err != nil {
			return err
		}
	}
	return p.setMetadata(e)
}

func (p place) create(old *Entry, e Entry) (*File, error) {
	if !e.HasContent() {
		return nil, fs.ErrInvalid
	}
	if err := p.vacate(old); err != nil {
		return nil, err
	}
	fd, err := openat(p.fd, p.name, unix.O_RDWR|unix.O_CREAT|unix.O_EXCL|unix.O_NOFOLLOW)
	if err != nil {
		return nil, err
	}
	return resize(&File{file: os.NewFile(uintptr(fd), "file"), entry: e, blank: true}, 0)
}

func (p place) edit(e Entry) (*File, error) {
	if !e.HasContent() {
		return nil, fs.ErrInvalid
	}
	f, old, err := p.openRegular(p.name, unix.O_RDWR)
	if err != nil {
		return nil, err
	}
	return resize(&File{file: f, entry: e}, old.Size)
}

func resize(f *File, size int64) (*File, error) {
	if size != f.entry.Size {
		if err := f.file.Truncate(f.entry.Size); err != nil {
			return nil, errors.Join(err, f.file.Close())
		}
	}
	return f, nil
}
