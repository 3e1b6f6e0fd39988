package volumetransfer

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/printable"
)

// Progress is shown on one line of a terminal, and less often in a log.
const (
	terminalInterval = 500 * time.Millisecond
	logInterval      = 2 * time.Second
)

// Progress shows how many bytes a transfer has read.
type Progress struct {
	out         io.Writer
	terminal    bool
	done, total atomic.Int64

	mu sync.Mutex
	// shown is true while the terminal's last line has the progress.
	shown bool
}

// StartProgress reports to out until stop is called.
func StartProgress(out io.Writer, terminal bool) (p *Progress, stop func()) {
	p = &Progress{out: out, terminal: terminal}
	interval := logInterval
	if terminal {
		interval = terminalInterval
	}
	stopped := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() { p.run(interval, stopped) })
	return p, func() {
		close(stopped)
		running.Wait()
		p.print("", false)
	}
}

func (p *Progress) run(interval time.Duration, stopped <-chan struct{}) {
	for before := int64(0); ; {
		select {
		case <-stopped:
			return
		case <-time.After(interval):
		}
		done, total := p.done.Load(), p.total.Load()
		if done == before {
			continue
		}
		text := bytesize.Format(done)
		if total > 0 {
			text += fmt.Sprintf(" of %s (%d%%)", bytesize.Format(total), 100*done/total)
		}
		rate := float64(done-before) / interval.Seconds()
		p.print(text+", "+bytesize.Format(int64(rate))+"/s", p.terminal)
		before = done
	}
}

// Note prints a line.
func (p *Progress) Note(text string) { p.print(printable.Escape(text), false) }

// print replaces the previous line if that was transient.
func (p *Progress) print(text string, transient bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if text != "" && !transient {
		text += "\n"
	}
	if p.shown {
		text = "\r\x1b[K" + text
	}
	p.shown = transient
	_, _ = io.WriteString(p.out, text)
}

func (p *Progress) add(n int) { p.done.Add(int64(n)) }

// Write implements io.Writer by counting the bytes.
func (p *Progress) Write(data []byte) (int, error) {
	p.add(len(data))
	return len(data), nil
}
