package logs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
)

// window is the read size when searching for the last lines of a log. It holds an entry and the newline before it.
const window = maxEntry + 1

// seekTail sets the offsets of a log's files so that its last n lines are read, without
// reading what is before them. It returns how many of the files are not needed.
func seekTail(files []*os.File, n int64) (before int, err error) {
	t := tail{lines: n}
	for i, file := range slices.Backward(files) {
		found, err := t.seek(file)
		if err != nil {
			return 0, fmt.Errorf("read log: %w", err)
		}
		if found {
			return i, nil
		}
	}
	return 0, nil
}

// tail counts line endings backwards from the end of a log.
type tail struct {
	lines int64
	ends  int64 // still to be passed
	begun bool
}

func (t *tail) seek(f *os.File) (found bool, err error) {
	end, err := f.Seek(0, io.SeekEnd)
	if err != nil {
		return false, err
	}
	buf := make([]byte, window)
	for end > 0 {
		start := max(0, end-window)
		n, err := f.ReadAt(buf[:end-start], start)
		if err != nil && !errors.Is(err, io.EOF) {
			return false, err
		}
		whole := buf[:bytes.LastIndexByte(buf[:n], '\n')+1]
		first := 0
		if start > 0 { // The next window has all of the first line.
			first = bytes.IndexByte(whole, '\n') + 1
		}
		if first == len(whole) {
			end = start // No entry is that long.
			if len(whole) < n {
				end += int64(len(whole)) // A torn line fills the window, but the line before it may be an entry.
			}
			continue
		}
		if at, found := t.within(whole[first:]); found {
			_, err := f.Seek(start+int64(first+at), io.SeekStart)
			return true, err
		}
		end = start + int64(first)
	}
	_, err = f.Seek(0, io.SeekStart)
	return false, err
}

// within scans complete lines backwards.
func (t *tail) within(buf []byte) (at int, found bool) {
	for len(buf) > 0 {
		begin := bytes.LastIndexByte(buf[:len(buf)-1], '\n') + 1
		if e, ok := Parse(buf[begin:]); ok && len(buf)-begin <= maxEntry {
			if !t.begun {
				t.begun, t.ends = true, t.lines
				if !e.Partial { // Otherwise the last line is unterminated.
					t.ends++
				}
			}
			if !e.Partial {
				t.ends--
			}
			if t.ends == 0 {
				return len(buf), true
			}
		}
		buf = buf[:begin]
	}
	return 0, false
}
