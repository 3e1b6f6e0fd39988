package image

import (
	"fmt"
	"io"
	"sync"
	"time"
)

// How often progress is shown. A load that ends before the first interval shows none.
const (
	terminalInterval = 200 * time.Millisecond
	pipeInterval     = 2 * time.Second
)

// eraseLine moves a terminal's cursor to the start of its line and clears the line.
const eraseLine = "\r\x1b[K"

// Progress shows what a load is doing.
type Progress struct {
	Out io.Writer
	// Width is the number of columns if Out is a terminal, where one line is redrawn. Otherwise it
	// is 0, and every update is a new line.
	Width int

	mu          sync.Mutex
	counts      counter
	task        string
	done, total int64 // bytes; total is 0 if unknown
	drawn       bool
}

// counter says which bytes measure a task: an upload reads the archive, too.
type counter int

const (
	reading counter = iota
	sending
)

func (p *Progress) start() (stop func()) {
	interval := pipeInterval
	if p.Width > 0 {
		interval = terminalInterval
	}
	stopped := make(chan struct{})
	var showing sync.WaitGroup
	showing.Go(func() {
		for {
			select {
			case <-time.After(interval):
				p.show()
			case <-stopped:
				return
			}
		}
	})
	return func() {
		close(stopped)
		showing.Wait()
		p.erase()
	}
}

func (p *Progress) begin(counts counter, task string, total int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts, p.task, p.done, p.total = counts, task, 0, total
}

func (p *Progress) add(to counter, bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if to == p.counts {
		p.done += bytes
	}
}

func (p *Progress) show() {
	const mebibyte = 1 << 20
	p.mu.Lock()
	defer p.mu.Unlock()
	line := fmt.Sprintf("%s: %.1f MiB", p.task, float64(p.done)/mebibyte)
	if p.total > 0 {
		line += fmt.Sprintf(" of %.1f MiB (%d%%)", float64(p.total)/mebibyte, 100*p.done/p.total)
	}
	if p.Width <= 0 {
		_, _ = fmt.Fprintln(p.Out, line)
		return
	}
	columns := []rune(line) // A line that wraps could not be erased.
	_, _ = io.WriteString(p.Out, eraseLine+string(columns[max(0, len(columns)-p.Width+1):]))
	p.drawn = true
}

// println writes a result to another stream, which may be the same terminal.
func (p *Progress) println(out io.Writer, line string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.erase()
	_, _ = fmt.Fprintln(out, line)
}

func (p *Progress) erase() {
	if p.drawn {
		_, _ = io.WriteString(p.Out, eraseLine)
		p.drawn = false
	}
}
