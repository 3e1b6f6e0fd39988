// Package logging creates the process's logger, which is passed to all components.
package logging

import (
	"io"
	"log/slog"
	"strings"

	"github.com/musterhq/muster/internal/process/badflag"
)

// New returns a logger that writes to w. The format is "text" or "json", and the level "debug", "info",
// "warn" or "error". The logger also keeps its last lines in memory; see RecentOf.
// If w is the systemd journal, each line carries its syslog priority.
func New(w io.Writer, format, level string) (*slog.Logger, error) {
	var l slog.Level
	if err := l.UnmarshalText([]byte(level)); err != nil {
		return nil, badflag.Errorf("log-level", "log level %q: choose debug, info, warn or error", level)
	}
	w = withPriority(w, levelOf)
	options := &slog.HandlerOptions{Level: l}
	switch strings.ToLower(format) {
	case "text":
		return slog.New(withRecent(slog.NewTextHandler(w, options), l)), nil
	case "json":
		return slog.New(withRecent(slog.NewJSONHandler(w, options), l)), nil
	}
	return nil, badflag.Errorf("log-format", "log format %q: choose text or json", format)
}
