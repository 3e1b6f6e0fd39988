package defaults

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"
)

func TestTryReconcileHasItsFullTimeoutJustBeforeATick(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		blocked := &Controller{config: Config{Logger: slog.New(slog.DiscardHandler)}, running: make(chan struct{})}
		time.Sleep(pollInterval - time.Millisecond)
		began := time.Now()
		blocked.TryReconcile(t.Context())
		if waited := time.Since(began); waited != pollInterval {
			t.Errorf("TryReconcile timed out after %s, want %s", waited, pollInterval)
		}
	})
}
