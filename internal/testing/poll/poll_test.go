package poll_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/testing/poll"
)

func TestTrueReturnsWhenTheConditionHolds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		calls := 0
		poll.True(t, "the fifth call", func() bool { calls++; return calls == 5 })
		if calls != 5 {
			t.Errorf("%d calls, want 5", calls)
		}
	})
}

func TestUntilGivesUpWithTheLastError(t *testing.T) {
	for _, timeout := range []time.Duration{time.Second, time.Hour} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			begin := time.Now()
			err := poll.Until(ctx, func() error { return io.EOF })
			if want := min(timeout, poll.Limit); !errors.Is(err, io.EOF) || time.Since(begin) != want {
				t.Errorf("got %v after %v, want EOF after %v", err, time.Since(begin), want)
			}
		})
	}
}

func TestSlowChecksLeaveTimeForOtherWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		begin := time.Now()
		calls := 0
		poll.True(t, "the third call", func() bool {
			time.Sleep(100 * time.Millisecond)
			calls++
			return calls == 3
		})
		if got := time.Since(begin); got != 700*time.Millisecond {
			t.Errorf("three checks of 100 ms took %v, want 700ms", got)
		}
	})
}
