package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

func checkTimeout(timeout time.Duration) error {
	if timeout < 0 {
		return cmdline.UsageError(fmt.Errorf("--timeout %v: must not be negative", timeout))
	}
	return nil
}

// within cancels do after the timeout, unless that is 0. unfinished says what happens if do is canceled.
func within(parent context.Context, timeout time.Duration, unfinished string, do func(context.Context) error) error {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	if timeout > 0 { // Not a deadline, which would replace the timeout of each call.
		defer time.AfterFunc(timeout, cancel).Stop()
	}
	err := do(ctx)
	switch {
	case err != nil && parent.Err() != nil:
		return errors.New("interrupted; " + unfinished)
	case err != nil && ctx.Err() != nil:
		return fmt.Errorf("timed out after %v; %s", timeout, unfinished)
	}
	return err
}
