package safedir

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// blockSize is the unit of st_blocks, regardless of the file system's block size.
	blockSize = 512
	// maxNesting bounds the number of open descriptors during a walk.
	maxNesting = 2048
	// walkBatch is how many names each of the open directories holds.
	walkBatch = 64
	// maxSeen bounds the memory for hard links. Additional files count with a share for each of their names.
	maxSeen = 1 << 20
	// usageTimeout ends the measurement of a tree that keeps growing.
	usageTimeout = 10 * time.Minute
)

var (
	errNesting = fmt.Errorf("directories are nested deeper than %d: move them up", maxNesting)
	errTimeout = fmt.Errorf("the files were not counted within %v: remove files, or enable project quotas", usageTimeout)
)

// Size is an amount of disk usage.
type Size struct {
	Bytes, Inodes int64
}

// Add returns the sum of both.
func (s Size) Add(o Size) Size { return Size{s.Bytes + o.Bytes, s.Inodes + o.Inodes} }

// Usage returns the disk usage of a directory tree or a regular file. Hard links count once, and concurrent changes are
// tolerated. On error it also returns the partial count.
//
// It costs a system call for each file and a few for each directory.
func Usage(path string) (Size, error) { return UsageContext(context.Background(), path) }

// UsageContext is like Usage, and stops when ctx ends.
func UsageContext(ctx context.Context, path string) (Size, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, usageTimeout, errTimeout)
	defer cancel()
	var st unix.Stat_t
	err := unix.Lstat(path, &st)
	if err == nil && st.Mode&unix.S_IFMT == unix.S_IFREG {
		return Size{st.Blocks * blockSize, 1}, nil
	}
	dir, err := openDir(unix.AT_FDCWD, path)
	if err != nil {
		return Size{}, err
	}
	defer dir.Close()
	u := usage{seen: map[uint64]bool{}}
	err = u.add(ctx, dir, 0)
	return u.size, cmp.Or(err, u.skipped)
}

type usage struct {
	size Size
	seen map[uint64]bool // inodes with several hard links
	// skipped is why a directory was not counted. It must not hide the others.
	skipped error
}

func (u *usage) count(st *unix.Stat_t) { u.size = u.size.Add(Size{st.Blocks * blockSize, 1}) }

func (u *usage) add(ctx context.Context, dir *directory, depth int) error {
	if depth > maxNesting {
		u.skipped = errNesting
		return nil
	}
	for ctx.Err() == nil {
		names, err := dir.Readdirnames(walkBatch)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := u.addEntry(ctx, dir, name, depth); err != nil && !errors.Is(err, os.ErrNotExist) {
				return err
			}
		}
	}
	return context.Cause(ctx)
}

func (u *usage) addEntry(ctx context.Context, dir *directory, name string, depth int) error {
	var st unix.Stat_t
	if err := unix.Fstatat(dir.fd(), name, &st, unix.AT_SYMLINK_NOFOLLOW); err != nil {
		return err
	}
	isDir := st.Mode&unix.S_IFMT == unix.S_IFDIR
	if !isDir && st.Nlink > 1 {
		if u.seen[st.Ino] {
			return nil
		}
		if len(u.seen) < maxSeen {
			u.seen[st.Ino] = true
		} else {
			st.Blocks = (st.Blocks-1)/int64(st.Nlink) + 1
		}
	}
	if !isDir {
		u.count(&st)
		return nil
	}
	sub, err := openDir(dir.fd(), name)
	if errors.Is(err, unix.ENOTDIR) || errors.Is(err, unix.ELOOP) {
		return nil // It was replaced just now.
	}
	if err != nil {
		return err
	}
	defer sub.Close()
	if sub.mount != dir.mount {
		return nil
	}
	u.count(&st)
	return u.add(ctx, sub, depth+1)
}
