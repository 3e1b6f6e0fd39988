package tick_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/process/tick"
)

func TestWaitEndsAtAMultipleOfTheInterval(t *testing.T) {
	for delay, want := range map[time.Duration]time.Duration{
		0: time.Second, time.Second - 1: time.Second, time.Second: 2 * time.Second, 2300 * time.Millisecond: 3 * time.Second,
	} {
		synctest.Test(t, func(t *testing.T) {
			start := time.Now()
			time.Sleep(delay)
			if !tick.Wait(t.Context(), time.Second) || time.Since(start) != want {
				t.Errorf("a wait from %v ended at %v, want %v", delay, time.Since(start), want)
			}
		})
	}
}

func TestWaitEndsWithTheContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if tick.Wait(ctx, time.Hour) {
		t.Error("Wait reported a tick")
	}
}
