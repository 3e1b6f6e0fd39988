package filetree

import (
	"bytes"
	"context"
	"errors"
	"os"
	"runtime"
	"slices"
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
	// compared counts the bytes that were read from the copy.
	compared atomic.Int64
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
		to.sums.forget(x)
	}
	return err == nil
}

// compare writes the pages that differ.
func (c *copier) compare(ctx context.Context, to *File, from *os.File, x Extent, buf []byte) error {
	// Without checksums every block is read, and large reads are faster.
	step := chunkSize
	if len(to.sums) > 0 {
		step = blockSize
	}
	for done := int64(0); done < x.Length; done += chunkSize {
		if err := ctx.Err(); err != nil {
			return err
		}
		offset := x.Offset + done
		content := buf[:min(x.Length-done, chunkSize)]
		if err := ReadPadded(from, content, offset); err != nil {
			return wrap("read", to.entry.Path, err)
		}
		for want := range slices.Chunk(content, step) {
			if err := c.update(to, offset, want, buf[chunkSize:][:len(want)]); err != nil {
				return err
			}
			offset += int64(len(want))
		}
	}
	return nil
}

// update gives a range of the copy the content want. have is a buffer of the same length.
func (c *copier) update(to *File, offset int64, want, have []byte) error {
	sum := to.sums.of(offset, want)
	if to.sums.has(offset, sum) {
		return nil
	}
	to.sums.forget(Extent{Offset: offset, Length: int64(len(want))})
	if to.blank {
		clear(have)
	} else {
		c.compared.Add(int64(len(have)))
		if err := ReadPadded(to.file, have, offset); err != nil {
			return wrap("read", to.entry.Path, err)
		}
	}
	err := runs(len(want), offset,
		func(i, j int) bool { return !bytes.Equal(want[i:j], have[i:j]) },
		func(i, j int) error { return c.write(to, offset+int64(i), want[i:j]) })
	if err != nil {
		return wrap("write", to.entry.Path, err)
	}
	to.sums.set(offset, sum)
	return nil
}

func (c *copier) write(to *File, offset int64, pages []byte) error {
	length := int64(len(pages))
	if c.reserve != nil {
		if err := c.reserve(length); err != nil {
			return err
		}
	}
	c.written.Add(length)
	to.change.add(offset, length)
	_, err := to.file.WriteAt(pages, offset)
	return err
}
