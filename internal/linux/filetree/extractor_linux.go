package filetree

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"golang.org/x/sys/unix"
)

// maxEarlyLinkBytes bounds the memory for hard links that arrive before their targets.
const maxEarlyLinkBytes = 16 << 20

var (
	errNotDirectory = errors.New("the path leads through a symlink or a file")
	errEarlyLinks   = fmt.Errorf("the hard links that precede their targets exceed %d MiB", maxEarlyLinkBytes>>20)
)

// Extractor creates a tree from untrusted entries in any order, as archives have them. It creates missing parents,
// and a later entry replaces an earlier one with the same path. Nothing else may change the tree meanwhile. It is not
// safe for concurrent use, and must only be closed after an error.
type Extractor struct {
	// Directories counts the directories that were created, including missing parents.
	Directories int64

	// stack has the root and the directories of the latest path.
	stack      []visit
	earlyLinks []earlyLink
	earlyBytes int
}

// visit is an open directory, with the mode and times that it gets when it is left. A directory that is entered
// again provides them itself, so the memory does not depend on the number of directories.
type visit struct {
	directory
	name  string
	final Entry
}

type earlyLink struct{ path, target string }

// NewExtractor creates a tree in dir.
func NewExtractor(dir string) (*Extractor, error) {
	root, err := openRoot(dir)
	if err != nil {
		return nil, err
	}
	x := &Extractor{}
	if err := x.push(root, Root); err != nil {
		return nil, wrap("open", dir, err)
	}
	return x, nil
}

// Add creates an entry other than a regular file's first name.
func (x *Extractor) Add(e Entry) error {
	if e.LinkTo != "" {
		return wrap("link", e.Path, x.addLink(earlyLink{e.Path, e.LinkTo}))
	}
	if err := e.validate(); err != nil {
		return wrap("check", e.Path, err)
	}
	if e.Mode.IsDir() {
		return wrap("create", e.Path, x.addDirectory(e))
	}
	return wrap("create", e.Path, x.put(e.Path, func(p place) error { return p.createSpecial(nil, e) }))
}

// Create creates a regular file for an entry that HasContent. Close the file before the next call.
func (x *Extractor) Create(e Entry) (f *File, err error) {
	if err := e.validate(); err != nil {
		return nil, wrap("check", e.Path, err)
	}
	err = x.put(e.Path, func(p place) (err error) {
		f, err = p.create(nil, e)
		return err
	})
	return f, wrap("create", e.Path, err)
}

// Finish completes the tree. The tree is durable only after Flush.
func (x *Extractor) Finish() error {
	for _, l := range x.earlyLinks {
		if err := x.link(l); err != nil {
			return wrap("link", l.path, wrap("find target", l.target, err))
		}
	}
	return x.leave(0)
}

// Close releases the Extractor, whether or not it finished.
func (x *Extractor) Close() {
	for _, v := range x.stack {
		v.close()
	}
	x.stack = nil
}

func (x *Extractor) top() *visit { return &x.stack[len(x.stack)-1] }

// put calls create for a path, and again after it has removed what is in the way.
func (x *Extractor) put(path string, create func(place) error) error {
	dir, name := split(path)
	if err := x.moveTo(dir); err != nil {
		return err
	}
	p := place{x.top().directory, name}
	if err := create(p); !errors.Is(err, unix.EEXIST) {
		return err
	}
	err := unix.Unlinkat(p.fd, name, 0)
	if errors.Is(err, unix.EISDIR) {
		err = unix.Unlinkat(p.fd, name, unix.AT_REMOVEDIR)
	}
	if err != nil {
		return err
	}
	return create(p)
}

func (x *Extractor) addDirectory(e Entry) error {
	err := x.moveTo(e.Path)
	if errors.Is(err, errNotDirectory) {
		err = x.put(e.Path, func(p place) error { return unix.Mkdirat(p.fd, p.name, 0o700) })
		if err == nil {
			x.Directories++
			err = x.moveTo(e.Path)
		}
	}
	if err != nil {
		return err
	}
	x.top().final = Entry{Mode: e.Mode, ModTime: e.ModTime, AccessTime: e.AccessTime}
	e.Mode |= 0o700 // A user other than root could not create the content otherwise.
	return place{directory: x.top().directory}.setMetadata(e)
}

func (x *Extractor) addLink(l earlyLink) error {
	if !validPath(l.path) || !validPath(l.target) {
		return errors.New("invalid hard link")
	}
	if err := x.link(l); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	x.earlyBytes += len(l.path) + len(l.target) + 32
	if x.earlyBytes > maxEarlyLinkBytes {
		return errEarlyLinks
	}
	x.earlyLinks = append(x.earlyLinks, earlyLink{strings.Clone(l.path), strings.Clone(l.target)})
	return nil
}

func (x *Extractor) link(l earlyLink) error {
	if l.path == l.target { // tar writes this for a file that was named twice.
		return nil
	}
	dir, name := split(l.target)
	parent, err := x.stack[0].descend(dir)
	if err != nil {
		return explainPath(err)
	}
	defer parent.close()
	return x.put(l.path, func(p place) error { return unix.Linkat(parent.fd, name, p.fd, p.name, 0) })
}

// moveTo makes a directory the top of the stack, and creates it and its parents if necessary.
func (x *Extractor) moveTo(dir string) error {
	if dir == Root {
		return x.leave(1)
	}
	depth := 1
	for name := range strings.SplitSeq(dir, "/") {
		if depth == len(x.stack) || x.stack[depth].name != name {
			if err := x.leave(depth); err != nil {
				return err
			}
			if err := x.enter(name); err != nil {
				return err
			}
		}
		depth++
	}
	return x.leave(depth)
}

func (x *Extractor) enter(name string) error {
	parent := x.top().directory
	err := unix.Mkdirat(parent.fd, name, 0o700)
	created := err == nil
	if !created && !errors.Is(err, unix.EEXIST) {
		return err
	}
	child, err := parent.child(name)
	if err != nil {
		return explainPath(err)
	}
	if err := x.push(child, name); err != nil {
		return err
	}
	if created {
		x.Directories++
		x.top().final.Mode |= 0o755
	}
	return nil
}

func (x *Extractor) push(d directory, name string) error {
	now, err := d.stat("")
	if err != nil && !errors.Is(err, errMount) {
		d.close()
		return err
	}
	x.stack = append(x.stack, visit{d, strings.Clone(name), now})
	return nil
}

// leave completes directories until depth of them remain.
func (x *Extractor) leave(depth int) error {
	for len(x.stack) > depth {
		top := x.top()
		err := unix.Fchmod(top.fd, unixMode(top.final.Mode)&^unix.S_IFMT)
		if err == nil {
			err = place{directory: top.directory}.setTimes(top.final)
		}
		if err != nil {
			return wrap("finish", top.name, err)
		}
		top.close()
		x.stack = x.stack[:len(x.stack)-1]
	}
	return nil
}

func explainPath(err error) error {
	if errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) {
		return errNotDirectory
	}
	return err
}
