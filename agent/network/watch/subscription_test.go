package watch_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/agent/network/watch"
)

// countRepairs triggers a subscription once, and returns the number of repairs within a period.
func countRepairs(t *testing.T, period time.Duration, repair func(*watch.Subscription) error) (count int) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), period)
		defer cancel()
		s := (*watch.Watcher)(nil).Subscribe("test", nil)
		s.Trigger()
		s.Run(ctx, func() error { count++; return repair(s) })
	})
	return count
}

func TestRepairsAreLimited(t *testing.T) {
	undone := func(took time.Duration) func(*watch.Subscription) error {
		return func(s *watch.Subscription) error { time.Sleep(took); s.Trigger(); return nil }
	}
	for name, test := range map[string]struct {
		period      time.Duration
		repair      func(*watch.Subscription) error
		least, most int
	}{
		"one event":           {time.Hour, func(*watch.Subscription) error { return nil }, 1, 1},
		"a burst":             {time.Second, undone(0), 20, 22},
		"a fight":             {100 * time.Second, undone(0), 100, 122},
		"a slow fight":        {100 * time.Second, undone(500 * time.Millisecond), 20, 25},
		"a permanent failure": {100 * time.Second, func(*watch.Subscription) error { return errors.New("failed") }, 50, 55},
	} {
		if got := countRepairs(t, test.period, test.repair); got < test.least || got > test.most {
			t.Errorf("%s: %d repairs, want %d to %d", name, got, test.least, test.most)
		}
	}
}
