// Package losses reports dropped container log lines to the agent. Log writers are separate processes that
// outlive the agent, so they report through a named pipe and continue if it has no reader.
package losses

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path"
	"syscall"
)

// maxReport is PIPE_BUF, the largest atomic write to a pipe.
const maxReport = 4096

// Report counts what a log has dropped since the last report.
type Report struct {
	Log   string `json:"log"`
	Lines int64  `json:"lines"`
	Bytes int64  `json:"bytes"`
	// Error is the cause.
	Error string `json:"error"`
}

// Send never blocks. It returns an error if the agent is stopped or busy.
func Send(pipe string, r Report) error {
	text, err := json.Marshal(r)
	if err != nil || len(text) >= maxReport {
		return errors.Join(err, errors.New("report losses: too long"))
	}
	fd, err := syscall.Open(pipe, syscall.O_WRONLY|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("report losses: %w", err)
	}
	_, err = syscall.Write(fd, append(text, '\n'))
	return errors.Join(err, syscall.Close(fd))
}

// Logger is a *slog.Logger. Log writers must not import log/slog; see package writer.
type Logger interface {
	Warn(message string, args ...any)
}

// Listen logs the reports until ctx ends.
func Listen(ctx context.Context, pipe string, logger Logger) error {
	if err := os.MkdirAll(path.Dir(pipe), 0o711); err != nil {
		return fmt.Errorf("listen for lost log lines: %w", err)
	}
	if err := syscall.Mkfifo(pipe, 0o600); err != nil && !errors.Is(err, syscall.EEXIST) {
		return fmt.Errorf("listen for lost log lines: %w", err)
	}
	// Open for writing too, so that the pipe has no EOF when a writer exits.
	f, err := os.OpenFile(pipe, os.O_RDWR|syscall.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("listen for lost log lines: %w", err)
	}
	defer context.AfterFunc(ctx, func() { _ = f.Close() })()
	for lines := bufio.NewScanner(f); lines.Scan(); {
		var r Report
		if json.Unmarshal(lines.Bytes(), &r) == nil {
			logger.Warn("container log lines were dropped", "log", r.Log, "lines", r.Lines, "bytes", r.Bytes, "error", r.Error)
		}
	}
	<-ctx.Done()
	return nil
}
