package apiserver

import (
	"context"

	"github.com/musterhq/muster/internal/process/wait"
)

// Hold delays the background work that decodes users' objects, after repeated crashes. The zero value delays nothing.
type Hold struct {
	// Ended is closed when the work may start.
	Ended <-chan struct{}
	// Warning returns a warning for every authenticated REST response, or "".
	Warning func() string
}

// after returns a loop that starts when the hold has ended.
func (h Hold) after(run loop) loop {
	return func(ctx context.Context) error {
		if h.Ended != nil {
			wait.For(ctx, h.Ended, wait.Forever)
		}
		return run(ctx)
	}
}
