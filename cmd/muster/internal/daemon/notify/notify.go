// Package notify sends sd_notify messages for a systemd service of Type=notify.
package notify

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
)

// During runs f, which calls ready once it is serving, and reports STOPPING when ctx ends. Without systemd it
// sends nothing.
func During(ctx context.Context, logger *slog.Logger, f func(ctx context.Context, ready func()) error) error {
	send := func(state string) {
		if _, err := daemon.SdNotify(false, state); err != nil {
			logger.Warn("systemd notification failed", "state", state, "error", err)
		}
	}
	stop := context.AfterFunc(ctx, func() { send(daemon.SdNotifyStopping) })
	defer stop()
	return f(ctx, func() { send(daemon.SdNotifyReady) })
}

// Extend extends the stop timeout, after which systemd kills the service (90 seconds by default).
func Extend(by time.Duration) {
	// On failure, the unit's timeout applies.
	_, _ = daemon.SdNotify(false, fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", by.Microseconds()))
}

// Failed reports why the service exits. `systemctl status` shows this while the service waits to restart,
// when it shows no log lines.
func Failed(why string) { setStatus(why) }

// Line reports a condition of a running service in `systemctl status`. The zero value has reported none.
type Line struct{ shown bool }

// Set shows a condition, or removes the last one if text is empty. Without a condition, it leaves the text of Failed alone.
func (l *Line) Set(text string) {
	if text != "" || l.shown {
		setStatus(text)
	}
	l.shown = text != ""
}

func setStatus(text string) {
	// A newline would start another message. The log has the same information, so errors are ignored.
	_, _ = daemon.SdNotify(false, "STATUS="+strings.ReplaceAll(text, "\n", " "))
}
