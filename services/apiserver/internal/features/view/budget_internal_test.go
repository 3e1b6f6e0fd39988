package view

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestBudgetSlowsUpdatesButNotFirstResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b budget
		const cost = 100 * time.Millisecond
		spend := func(credit time.Duration) time.Duration {
			start := time.Now()
			if err := b.spend(t.Context(), credit, noWait, func() error { time.Sleep(cost); return nil }); err != nil {
				t.Fatal(err)
			}
			return time.Since(start)
		}
		for range 100 {
			spend(updateCredit)
		}
		if took := spend(updateCredit); took != 5*cost {
			t.Errorf("an update took %v, want %v", took, 5*cost)
		}
		if took := spend(firstCredit); took != cost {
			t.Errorf("a first response took %v, want %v", took, cost)
		}
	})
}

func TestFillingACacheDoesNotDelayUpdates(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b budget
		if _, err := b.try(firstCredit, noWait, func() error { time.Sleep(time.Minute); return nil }); err != nil {
			t.Fatal(err)
		}
		if wait, err := b.try(updateCredit, noWait, func() error { return nil }); wait != 0 || err != nil {
			t.Errorf("the next update waits %v: %v", wait, err)
		}
	})
}

func noWait() (func(), error) { return func() {}, nil }
