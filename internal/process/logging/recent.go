package logging

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"log/slog"
	"slices"
	"sync"
)

// Limits for the in-memory log. Warnings have a separate buffer, so that many info lines cannot push out the
// cause of a problem.
const (
	maxInfoBytes    = 512 << 10
	maxWarningBytes = 256 << 10
	maxLineBytes    = 16 << 10
)

// Recent holds the last lines of a process's log, in text format. It includes info lines even if the log
// level is higher.
type Recent struct {
	// Process is a unique ID of this process.
	Process string

	mu                 sync.Mutex
	written            uint64
	ordinary, warnings ring
}

// RecentOf returns a logger's last lines, or nil if the logger does not derive from New. A handler that wraps
// another needs the method Unwrap.
func RecentOf(logger *slog.Logger) *Recent {
	for handler := logger.Handler(); ; {
		switch h := handler.(type) {
		case recentHandler:
			return h.recent
		case interface{ Unwrap() slog.Handler }:
			handler = h.Unwrap()
		default:
			return nil
		}
	}
}

// Lines returns the lines, oldest first.
func (r *Recent) Lines() []byte {
	r.mu.Lock()
	lines := slices.Concat(r.ordinary.lines, r.warnings.lines)
	r.mu.Unlock()
	slices.SortFunc(lines, func(a, b line) int { return cmp.Compare(a.number, b.number) })
	var out []byte
	for _, l := range lines {
		out = append(append(out, l.text...), '\n')
	}
	return out
}

// Write takes one line of slog's text handler.
func (r *Recent) Write(p []byte) (int, error) {
	text := bytes.Clone(bytes.TrimSuffix(p[:min(len(p), maxLineBytes)], []byte("\n")))
	warning := levelOf(text) >= slog.LevelWarn
	r.mu.Lock()
	defer r.mu.Unlock()
	r.written++
	if warning {
		r.warnings.add(line{r.written, text}, maxWarningBytes)
	} else {
		r.ordinary.add(line{r.written, text}, maxInfoBytes)
	}
	return len(p), nil
}

type line struct {
	number uint64
	text   []byte
}

type ring struct {
	lines []line
	bytes int
}

func (r *ring) add(l line, limit int) {
	r.lines, r.bytes = append(r.lines, l), r.bytes+len(l.text)+1
	for r.bytes > limit {
		r.bytes -= len(r.lines[0].text) + 1
		r.lines[0] = line{}
		r.lines = r.lines[1:]
	}
}

// recentHandler carries its Recent into derived loggers.
type recentHandler struct {
	slog.Handler
	recent *Recent
}

func withRecent(out slog.Handler, level slog.Level) recentHandler {
	recent := &Recent{Process: rand.Text()}
	kept := slog.NewTextHandler(recent, &slog.HandlerOptions{Level: min(level, slog.LevelInfo)})
	return recentHandler{slog.NewMultiHandler(out, kept), recent}
}

// WithAttrs implements slog.Handler.
func (h recentHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return recentHandler{h.Handler.WithAttrs(attrs), h.recent}
}

// WithGroup implements slog.Handler.
func (h recentHandler) WithGroup(name string) slog.Handler {
	return recentHandler{h.Handler.WithGroup(name), h.recent}
}
