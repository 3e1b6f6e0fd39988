package node

import (
	"log/slog"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/testing/randtest"
)

func TestStallSuspendsEvictionsAndExcusesProbes(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		stalls, failed := &Stalls{}, inZone("a", corev1.ConditionUnknown)
		m, c := (&Monitor{}).WithStalls(stalls), (&Controller{}).WithStalls(stalls)
		c.zoneHealth.onChange(nil, inZone("a", corev1.ConditionTrue))
		c.zoneHealth.onChange(nil, failed)
		expect := func(when string, begun time.Time, hold time.Duration, excused bool) {
			t.Helper()
			if got := c.zoneHealth.hold(failed, time.Now()); got != hold {
				t.Errorf("%s: evictions are suspended for %v, want %v", when, got, hold)
			}
			if got := m.excuse(&target{}, Report{Outcome: NoResponse}, begun); got != excused {
				t.Errorf("%s: the failure is excused: %t", when, got)
			}
		}
		before := time.Now()
		expect("at first", before, 0, false)
		time.Sleep(5 * time.Minute) // Without Run, this is a stall.
		expect("right after the stall", before, returnGrace, true)
		go func() { _ = stalls.Run(t.Context(), slog.New(slog.DiscardHandler)) }()
		time.Sleep(time.Minute)
		expect("later", time.Now().Add(-30*time.Second), 0, false)
	})
}

func TestOverloadedServerStillDetectsFailures(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		m, node := (&Monitor{}).WithStalls(&Stalls{}), &target{}
		for i := range maxExcused + 1 {
			m.stalls.sample(maxQueueDelay)
			if got := m.excuse(node, Report{Outcome: NoResponse}, time.Now()); got != (i < maxExcused) {
				t.Fatalf("failure %d is excused: %t", i+1, got)
			}
		}
	})
}

func TestRecurringStallsDoNotSuspendEvictionsForever(t *testing.T) {
	stalls, now := &Stalls{}, time.Now()
	for range 20 {
		now = now.Add(3 * time.Second)
		stalls.last(now)
	}
	if left := stalls.grace(now); left != 0 {
		t.Errorf("evictions are suspended for another %v", left)
	}
}
