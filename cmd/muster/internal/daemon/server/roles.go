package server

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/component"
	"github.com/musterhq/muster/internal/process/wait"
)

// A failed role restarts with exponential backoff, which resets once the role has run for maxBackoff.
const (
	initialBackoff = time.Second
	maxBackoff     = time.Minute
)

// superviseRole runs a role until ctx ends, and restarts it when it fails. Meanwhile the apiserver keeps
// serving and another server's instance leads. Only a role whose configuration is invalid stops the server.
func superviseRole(ctx context.Context, logger *slog.Logger, run func(context.Context) error) error {
	backoff := wait.Backoff{Initial: initialBackoff, Max: maxBackoff}
	for ran := false; ; {
		begun := time.Now()
		err := run(ctx)
		if err == nil || ctx.Err() != nil {
			return err
		}
		if errors.Is(err, component.ErrNotStarted) && !ran {
			return err
		}
		ran = true
		if time.Since(begun) > maxBackoff {
			backoff.Reset()
		}
		delay := backoff.Next()
		logger.Error("component failed; restarting it", "error", err, "after", delay)
		if !wait.Sleep(ctx, delay) {
			return nil
		}
	}
}
