package archive

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/musterhq/muster/internal/linux/filetree"
)

type packer struct {
	level   Level
	out     io.Writer
	tar     *tar.Writer
	buffer  []byte
	summary Summary
	// zeros is the total size of the holes that were stored as zeros.
	zeros int64
}

// Pack writes the tree at dir as a PAX archive without the end marker, which End adds. It fails if a file changes
// while it is read. w should be buffered.
func Pack(ctx context.Context, w io.Writer, dir string, level Level) (Summary, error) {
	return PackExcept(ctx, w, dir, level, func(string) bool { return false })
}

// PackExcept is Pack without the files for whose relative path omits returns true. omits must not select a directory.
func PackExcept(ctx context.Context, w io.Writer, dir string, level Level, omits func(path string) bool) (Summary, error) {
	walk := filetree.Walk
	if runtime.GOOS != "linux" {
		walk = walkPortably
	}
	p := &packer{level: level, out: w, tar: tar.NewWriter(w), buffer: make([]byte, bufferSize)}
	err := walk(ctx, dir, func(e filetree.Entry, open func() (*os.File, error)) error {
		if omits(e.Path) {
			return nil
		}
		return p.add(e, open)
	})
	return p.summary, err
}

// End marks an archive from Pack as complete.
func End(w io.Writer) error { return tar.NewWriter(w).Close() }

func (p *packer) add(e filetree.Entry, open func() (*os.File, error)) error {
	e.Xattrs = slices.DeleteFunc(e.Xattrs, func(x filetree.Xattr) bool {
		hidden := p.level != Privileged && strings.HasPrefix(x.Name, "trusted.")
		if hidden {
			p.summary.omit(p.level.forbids("trusted.* attributes"), e.Path)
		}
		return hidden || ofMachine(x.Name)
	})
	h := headerOf(e)
	if h == nil {
		p.summary.omit("sockets, which tar cannot store", e.Path)
		return nil
	}
	p.summary.count(e)
	if !e.HasContent() || e.Size == 0 {
		return p.tar.WriteHeader(h)
	}
	f, err := open()
	if err != nil {
		return err
	}
	defer f.Close()
	if err := p.addContent(h, f); err != nil {
		return fmt.Errorf("archive %.200q: %w", e.Path, err)
	}
	return nil
}

func (p *packer) addContent(h *tar.Header, f *os.File) error {
	data, err := p.sparseData(f, h.Size)
	if err != nil {
		return err
	}
	if data != nil {
		err = p.addSparse(*h, f, data)
	} else if err = p.tar.WriteHeader(h); err == nil {
		err = p.copy(p.tar, f, filetree.Extent{Length: h.Size})
	}
	if err != nil {
		return err
	}
	now, err := f.Stat()
	if err != nil {
		return err
	}
	if now.Size() != h.Size || !now.ModTime().Equal(h.ModTime) {
		return filetree.ErrChanged
	}
	return p.tar.Flush()
}

func (p *packer) copy(w io.Writer, f *os.File, x filetree.Extent) error {
	n, err := io.CopyBuffer(w, io.NewSectionReader(f, x.Offset, x.Length), p.buffer)
	if err == nil && n < x.Length {
		return filetree.ErrChanged
	}
	return err
}

// walkPortably is filetree.Walk for a user's directory on another system. It reads no extended attributes, and
// treats hard links as separate files.
func walkPortably(ctx context.Context, dir string, visit filetree.WalkFunc) error {
	return fs.WalkDir(os.DirFS(dir), filetree.Root, func(path string, _ fs.DirEntry, err error) error {
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		file := filepath.Join(dir, path)
		info, err := os.Lstat(file)
		if err != nil {
			return err
		}
		e := filetree.Entry{Path: path, Mode: info.Mode(), ModTime: info.ModTime()}
		if h, err := tar.FileInfoHeader(info, ""); err == nil {
			e.UID, e.GID, e.Size = uint32(h.Uid), uint32(h.Gid), h.Size
		}
		if e.Mode.Type() == fs.ModeSymlink {
			if e.Target, err = os.Readlink(file); err != nil {
				return err
			}
			e.Target = filepath.ToSlash(e.Target)
		}
		return visit(e, func() (*os.File, error) { return os.Open(file) })
	})
}
