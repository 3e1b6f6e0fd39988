package filetree

import (
	"bytes"
	"context"
	"errors"
	"os"
	"runtime"
	"sync/atomic"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
)

const (
	// segmentSize is the part of a file that one goroutine clones or compares.
	segmentSize = 32 << 20
	// chunkSize is small enough for both sides of a comparison to stay in the CPU's cache.
	chunkSize = 256 << 10
)

// copier copies the content of files during one pass.
type copier struct {
	reserve func(int64) error
	// buffers limits the number of segments in progress. They are allocated on first use.
	buffers         chan []byte
	noReflink       atomic.Bool
	written, cloned atomic.Int64
}

func newCopier(reserve func(int64) error) *copier {
	c := &copier{reserve: reserve, buffers: make(chan []byte, min(max(runtime.GOMAXPROCS(0), 4), 16))}
	for range cap(c.buffers) {
		c.buffers <- nil
	}
	return c
}

// copy makes to equal from, except in the omitted parts.
func (c *copier) copy(ctx context.Context, to *File, from *os.File, omitted []Part) error {
	segments, ctx := errgroup.WithContext(ctx)
	segments.Go(func() error {
		for extent := range Extents(from, to.entry.Size) {
			for x := range extent.Without(omitted) {
				if err := c.copyExtent(ctx, segments, to, from, x); err != nil {
					return err
				}
			}
		}
		return nil
	})
	return segments.Wait()
}

func (c *copier) copyExtent(ctx context.Context, segments *errgroup.Group, to *File, from *os.File, x Extent) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if x.Hole {
		return to.Punch(x.Offset, x.Length)
	}
	for done := int64(0); done < x.Length; done += segmentSize {
		segment := Extent{Offset: x.Offset + done, Length: min(x.Length-done, segmentSize)}
		err := c.start(ctx, segments, func(buf []byte) error {
			if c.clone(to, from, segment) {
				return nil
			}
			return c.compare(ctx, to, from, segment, buf)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// start waits for a buffer, and then runs work in the group.
func (c *copier) start(ctx context.Context, segments *errgroup.Group, work func(buf []byte) error) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case buf := <-c.buffers:
		segments.Go(func() error {
			if buf == nil {
				buf = make([]byte, 2*chunkSize)
			}
			defer func() { c.buffers <- buf }()
			return work(buf)
		})
		return nil
	}
}

// clone fails, among other reasons, if the source's size has changed.
func (c *copier) clone(to *File, from *os.File, x Extent) bool {
	if c.noReflink.Load() {
		return false
	}
	err := unix.IoctlFileCloneRange(int(to.file.Fd()), &unix.FileCloneRange{
		Src_fd: int64(from.Fd()), Src_offset: uint64(x.Offset), Src_length: uint64(x.Length), Dest_offset: uint64(x.Offset),
	})
	if errors.Is(err, unix.ENOTSUP) || errors.Is(err, unix.EXDEV) || errors.Is(err, unix.ENOTTY) {
		c.noReflink.Store(true)
	} else if err == nil {
		c.cloned.Add(x.Length)
	}
	if !c.noReflink.Load() { // A failed call may have cloned a part.
		to.change.abandon()
	}
	return err == nil
}

// compare writes the pages that differ.
func (c *copier) compare(ctx context.Context, to *File, from *os.File, x Extent, buf []byte) error {
	for done := int64(0); done < x.Length; done += chunkSize {
		if err := ctx.Err(); err != nil {
			return err
		}
		offset, n := x.Offset+done, min(x.Length-done, chunkSize)
		want, have := buf[:n], buf[chunkSize:][:n]
		err := ReadPadded(from, want, offset)
		if to.blank {
			clear(have)
		} else if err == nil {
			err = ReadPadded(to.file, have, offset)
		}
		if err != nil {
			return wrap("read", to.entry.Path, err)
		}
		err = runs(len(want), offset,
			func(i, j int) bool { return !bytes.Equal(want[i:j], have[i:j]) },
			func(i, j int) error {
				if c.reserve != nil {
					if err := c.reserve(int64(j - i)); err != nil {
						return err
					}
				}
				c.written.Add(int64(j - i))
				to.change.add(offset+int64(i), int64(j-i))
				_, err := to.file.WriteAt(want[i:j], offset+int64(i))
				return err
			})
		if err != nil {
			return wrap("write", to.entry.Path, err)
		}
	}
	return nil
}
