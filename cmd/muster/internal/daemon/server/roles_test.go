package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/component"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// A scheduler or controller manager that fails does not end the apiserver.
func TestRoleThatFailsIsStartedAgain(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		runs := 0
		err := superviseRole(ctx, slog.New(slog.DiscardHandler), func(ctx context.Context) error {
			runs++
			switch runs {
			case 1:
				return errors.New("something broke")
			case 2:
				return fmt.Errorf("%w: the port is not free yet", component.ErrNotStarted)
			}
			<-ctx.Done()
			return nil
		})
		if err != nil || runs != 3 {
			t.Errorf("after %d runs: %v, want 3 and no error", runs, err)
		}
	})
}

func TestRoleThatCannotBeStartedEndsTheServer(t *testing.T) {
	err := superviseRole(t.Context(), slog.New(slog.DiscardHandler), func(context.Context) error { return component.ErrNotStarted })
	if !errors.Is(err, component.ErrNotStarted) {
		t.Errorf("got %v, want it to say that it was not started", err)
	}
}
