package wait_test

import (
	"context"
	"math"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
)

func TestForReturnsAtTheFirstEvent(t *testing.T) {
	const early, late = time.Second, time.Hour
	for name, test := range map[string]struct {
		cancel, signal, timeout time.Duration
		want                    bool
	}{
		"timeout":                {late, late, early, true},
		"signal":                 {late, early, late, true},
		"signal without timeout": {late, early, wait.Forever, true},
		"cancellation":           {early, late, late, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), test.cancel)
			defer cancel()
			start := time.Now()
			got := wait.For(ctx, time.After(test.signal), test.timeout)
			if got != test.want || time.Since(start) != early {
				t.Errorf("%s: returned %v after %v, want %v after %v", name, got, time.Since(start), test.want, early)
			}
		})
	}
}

func TestSleepReportsCancellation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		if !wait.Sleep(ctx, 2*time.Second) {
			t.Error("a sleep that ends before the deadline returned false")
		}
		if wait.Sleep(ctx, 2*time.Second) {
			t.Error("a sleep that ends after the deadline returned true")
		}
	})
}

func TestBackoffDoublesUpToMaxAndResets(t *testing.T) {
	backoff := wait.Backoff{Initial: 3, Max: 13}
	var got []time.Duration
	for range 5 {
		got = append(got, backoff.Next())
	}
	backoff.Reset()
	got = append(got, backoff.Next())
	if want := []time.Duration{3, 6, 12, 13, 13, 3}; !slices.Equal(got, want) {
		t.Errorf("delays %v, want %v", got, want)
	}
}

func TestExponentialDoesNotOverflow(t *testing.T) {
	for _, doublings := range []int{12, 34, 63, 64, math.MaxInt} {
		if got := wait.Exponential(time.Second, time.Hour, doublings); got != time.Hour {
			t.Errorf("%d doublings: %v, want the limit", doublings, got)
		}
	}
}

func TestJitterShortensByAtMostHalf(t *testing.T) {
	for d := range time.Duration(100) {
		if got := wait.Jitter(d); got < d/2 || got > d {
			t.Errorf("Jitter(%v) = %v", d, got)
		}
	}
}
