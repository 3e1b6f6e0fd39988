// Package logs stores and reads container logs in the CRI format, and follows them across rotation.
package logs

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Options select part of a log, as PodLogOptions does.
type Options struct {
	Follow, Timestamps bool
	Since              time.Time
	// Tail is the number of lines from the end; nil means all.
	Tail *int64
	// LimitBytes truncates the output; nil means no limit.
	LimitBytes *int64
}

// pollInterval is how often a followed log is polled. inotify is avoided because its instances are scarce
// when nodes share a host.
const pollInterval = 100 * time.Millisecond

// Read writes the selected part of the log to w. With Follow, it returns once ended reports that the
// container has exited and the whole log has been read. ended is called before each poll.
func Read(ctx context.Context, path string, opts Options, ended func() bool, w io.Writer) error {
	out := &output{w: w, opts: opts, left: -1}
	if opts.LimitBytes != nil {
		out.left = *opts.LimitBytes
	}
	files, err := rotated(path)
	if err != nil {
		return err
	}
	defer closeAll(files)
	needed := files
	if opts.Tail != nil {
		before, err := seekTail(files, *opts.Tail)
		if err != nil {
			return err
		}
		needed = files[before:]
	}
	done := !opts.Follow || ended()
	err = catchUp(needed, out)
	if err == nil && opts.Follow {
		err = follow(ctx, path, files[len(files)-1], done, ended, out)
	}
	if errors.Is(err, errLimit) {
		return nil
	}
	return err
}

// rotated opens the files of a log, oldest first. A concurrent rotation increases their numbers, so counting
// up from the newest may find a file twice but misses none.
func rotated(path string) ([]*os.File, error) {
	names, err := filepath.Glob(path + ".*")
	if err != nil {
		return nil, err
	}
	last := 0
	for _, name := range names {
		if n, err := strconv.Atoi(strings.TrimPrefix(name, path+".")); err == nil {
			last = max(last, n)
		}
	}
	var files []*os.File
	for i := 0; i <= last; i++ {
		name := path
		if i > 0 {
			name = fmt.Sprintf("%s.%d", path, i)
		}
		f, err := os.Open(name)
		if errors.Is(err, os.ErrNotExist) {
			continue // It is being renamed.
		}
		if err != nil {
			closeAll(files)
			return nil, fmt.Errorf("open log: %w", err)
		}
		last = max(last, i+1)
		if slices.ContainsFunc(files, func(known *os.File) bool { return same(known, f) }) {
			f.Close()
			continue
		}
		files = append(files, f)
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("open log: %w", &os.PathError{Op: "open", Path: path, Err: os.ErrNotExist})
	}
	slices.Reverse(files)
	return files, nil
}

func closeAll(files []*os.File) {
	for _, f := range files {
		f.Close()
	}
}

func same(a, b *os.File) bool {
	sa, errA := a.Stat()
	sb, errB := b.Stat()
	return errA == nil && errB == nil && os.SameFile(sa, sb)
}

func catchUp(files []*os.File, out *output) error {
	for _, f := range files {
		if err := drain(f, out); err != nil {
			return err
		}
	}
	return nil
}

// drain writes what is in the file from its offset on and leaves the offset
// after the last whole line.
func drain(f *os.File, out *output) error {
	r := bufio.NewReaderSize(f, maxEntry)
	for {
		line, unfinished, err := next(r)
		if errors.Is(err, io.EOF) {
			_, err := f.Seek(-unfinished, io.SeekCurrent)
			return err
		}
		if err != nil {
			return fmt.Errorf("read log: %w", err)
		}
		if err := out.line(line); err != nil {
			return err
		}
	}
}

// maxEntry is four times the longest entry that the log writer produces. A pod may mount /var/log and write
// anything, so no line is read without a bound.
const maxEntry = 64 << 10

// next returns an entry that is valid until the next call, or an empty one for an overlong line. At EOF it
// returns the length of the unterminated last line.
func next(r *bufio.Reader) (line []byte, unfinished int64, err error) {
	for {
		line, err := r.ReadSlice('\n')
		switch {
		case errors.Is(err, bufio.ErrBufferFull):
			unfinished += int64(len(line))
		case err != nil:
			return nil, unfinished + int64(len(line)), err
		case unfinished > 0:
			return nil, 0, nil
		default:
			return line, 0, nil
		}
	}
}

func follow(ctx context.Context, path string, f *os.File, done bool, ended func() bool, out *output) error {
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	opened := f
	defer func() {
		if opened != f {
			opened.Close()
		}
	}()
	for {
		if err := drain(opened, out); err != nil {
			return err
		}
		next, err := successor(path, opened)
		if err != nil {
			return err
		}
		if next != nil {
			// Read what was written between the last poll and the rotation.
			if err := drain(opened, out); err != nil {
				return errors.Join(err, next.Close())
			}
			if opened != f {
				opened.Close()
			}
			opened = next
			continue
		}
		if done {
			return nil
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-tick.C:
		}
		done = ended()
	}
}

// successor opens the file that came after the opened one, if there is one.
func successor(path string, opened *os.File) (*os.File, error) {
	files, err := rotated(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil // A rotation is in progress, or the pod is gone, which ended will report.
	}
	if err != nil {
		return nil, err
	}
	var next *os.File
	for i, f := range files {
		if same(f, opened) && i+1 < len(files) {
			next = files[i+1]
		}
	}
	if next == nil && !same(files[len(files)-1], opened) {
		found := false
		for _, f := range files {
			found = found || same(f, opened)
		}
		if !found {
			next = files[0] // The file was rotated away: continue with the oldest one.
		}
	}
	for _, f := range files {
		if f != next {
			f.Close()
		}
	}
	return next, nil
}
