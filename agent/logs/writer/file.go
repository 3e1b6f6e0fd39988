package writer

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"sync"
	"time"
)

const (
	defaultMaxBytes = 10 << 20
	defaultMaxFiles = 5
	// maxLine is where a line is cut into parts, as CRI runtimes do.
	maxLine = 16 << 10
)

// file is a log with its rotated files path.1 (the newest), path.2, and so on. The names differ from
// kubelet's because a released version reads them.
type file struct {
	cfg  Config
	mu   sync.Mutex
	f    *os.File // nil when it could not be opened
	size int64
	// open is true if the last entry was a partial line.
	open bool
	lost lost
	buf  []byte // reused, so that writing a line allocates nothing
}

func newFile(cfg Config) *file {
	cfg.MaxBytes = cmp.Or(cfg.MaxBytes, defaultMaxBytes)
	cfg.MaxFiles = cmp.Or(cfg.MaxFiles, defaultMaxFiles)
	l := &file{cfg: cfg, lost: lost{log: cfg.Path, pipe: cfg.Losses}}
	// Create the file now, so that readers find an empty log. If the disk is full, write retries.
	_ = l.reopen()
	return l
}

func (l *file) reopen() error {
	f, err := os.OpenFile(l.cfg.Path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o640)
	if errors.Is(err, os.ErrNotExist) {
		// The disk was full when the directory was due. Do not create its parent, the pod's directory: that
		// would outlive a removed pod.
		if err := os.Mkdir(path.Dir(l.cfg.Path), 0o755); err != nil {
			return fmt.Errorf("open container log: %w", err)
		}
		f, err = os.OpenFile(l.cfg.Path, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o640)
	}
	if err != nil {
		return fmt.Errorf("open container log: %w", err)
	}
	st, err := f.Stat()
	if err != nil {
		return errors.Join(fmt.Errorf("open container log: %w", err), f.Close())
	}
	l.f, l.size = f, st.Size()
	return nil
}

// Close ends the log.
func (l *file) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lost.report()
	if l.f == nil {
		return nil
	}
	return l.f.Close()
}

// copy reads until EOF even if the log cannot be written, because unread output blocks the container.
func (l *file) copy(r io.Reader, stream string) error {
	in := readLines(r)
	for {
		line, err := in.next()
		if len(line) > 0 {
			// An unterminated last line stays partial, as in containerd's CRI plugin.
			partial := line[len(line)-1] != '\n'
			if !partial {
				line = line[:len(line)-1]
			}
			l.write(stream, partial, line)
		}
		switch {
		case err == nil:
		case errors.Is(err, io.EOF), errors.Is(err, os.ErrClosed):
			return nil
		default:
			return fmt.Errorf("read container's %s: %w", stream, err)
		}
	}
}

// write appends an entry, or counts it as lost.
func (l *file) write(stream string, partial bool, line []byte) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.lost.wait(now) {
		l.lost.add(partial, line)
		return
	}
	buf := l.buf[:0]
	if l.lost.any() {
		if l.open {
			buf = appendEntry(buf, now, stream, false, nil)
		}
		buf = appendEntry(buf, now, "stderr", false, []byte(l.lost.notice()))
	}
	l.buf = appendEntry(buf, now, stream, partial, line)
	if err := l.put(l.buf); err != nil {
		collectGarbage()
		l.lost.add(partial, line)
		l.lost.fail(err, now)
		return
	}
	l.open = partial
	l.lost.reset()
}

func appendEntry(buf []byte, at time.Time, stream string, partial bool, line []byte) []byte {
	buf = at.AppendFormat(buf, time.RFC3339Nano)
	buf = append(buf, ' ')
	buf = append(buf, stream...)
	if partial {
		buf = append(buf, " P "...)
	} else {
		buf = append(buf, " F "...)
	}
	buf = append(buf, line...)
	return append(buf, '\n')
}

// put writes all or nothing.
func (l *file) put(buf []byte) error {
	if l.f != nil && l.size > 0 && l.size+int64(len(buf)) > l.cfg.MaxBytes {
		if err := l.rotate(); err != nil {
			return err
		}
	}
	if l.f == nil {
		if err := l.reopen(); err != nil {
			return err
		}
	}
	n, err := l.f.Write(buf)
	if err != nil {
		if n > 0 && l.f.Truncate(l.size) != nil {
			l.size += int64(n) // The torn entry is skipped by readers.
		}
		return fmt.Errorf("write container log: %w", err)
	}
	l.size += int64(n)
	return nil
}

// rotate leaves the log closed.
func (l *file) rotate() error {
	collectGarbage()
	err := l.f.Close()
	l.f = nil
	if err != nil {
		return fmt.Errorf("rotate container log: %w", err)
	}
	name := func(i int) string {
		if i == 0 {
			return l.cfg.Path
		}
		return fmt.Sprintf("%s.%d", l.cfg.Path, i)
	}
	for i := l.cfg.MaxFiles - 2; i >= 0; i-- {
		if err := os.Rename(name(i), name(i+1)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return fmt.Errorf("rotate container log: %w", err)
		}
	}
	return nil
}
