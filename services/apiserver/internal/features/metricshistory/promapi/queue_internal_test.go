package promapi

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/bounded/promquery"
)

func TestCPUBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := New(nil)
		for q, credit := range map[*queue]float64{h.users: 30, h.rollouts: 2} {
			run := func(tenant string) error {
				return q.run(t.Context(), tenant, func(context.Context) error { return nil })
			}
			q.cpu.Charge("a", credit-0.1)
			if run("a") != nil {
				t.Errorf("a %s is rejected below the credit", q.tenants)
			}
			q.cpu.Charge("a", 0.2)
			if err := run("a"); err == nil || !strings.Contains(err.Error(), "share of the server's CPU time") || run("b") != nil {
				t.Errorf("above the credit, a %s gets %v, and another %v", q.tenants, err, run("b"))
			}
			time.Sleep(time.Second)
			if run("a") != nil {
				t.Errorf("a %s does not recover", q.tenants)
			}
		}
	})
}

func TestWorkIsCharged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue("user", 1, 1, 0)
		err := q.run(t.Context(), "a", func(context.Context) error {
			return promquery.Check(strings.Repeat(`"a+" `, 3000), promquery.MaxInstructions)
		})
		if err != nil || q.cpu.Allows("a") {
			t.Errorf("the work was free: %v", err)
		}
	})
}

func TestHeapGrowth(t *testing.T) {
	for growth, want := range map[uint64]error{maxHeapGrowth: nil, maxHeapGrowth + 1: errMemory} {
		synctest.Test(t, func(t *testing.T) {
			begin := time.Now()
			heap := func() uint64 { return 1<<30 + growth*uint64(min(1, time.Since(begin)/time.Second)) }
			err := withinMemory(t.Context(), heap, func(ctx context.Context) error {
				time.Sleep(2 * time.Second)
				return ctx.Err()
			})
			if !errors.Is(err, want) {
				t.Errorf("a growth of %d bytes gives %v", growth, err)
			}
		})
	}
}

func TestCheapQuerySurvivesTheGrowthOfAnother(t *testing.T) {
	for failures, want := range []error{nil, nil, errMemory} {
		err := newQueue("user", 1, 1, time.Minute).run(t.Context(), "a", func(context.Context) error {
			failures--
			if failures >= 0 {
				return errMemory
			}
			return nil
		})
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}

func TestPendingQueriesOfAllTenants(t *testing.T) {
	q := newQueue("user", 1, 1, time.Minute)
	for i := range maxPending {
		if err := q.run(t.Context(), "a", func(context.Context) error { return nil }); err != nil || !q.pending.Take(strconv.Itoa(i)) {
			t.Fatalf("with %d pending queries: %v", i, err)
		}
	}
	if err := q.run(t.Context(), "a", nil); err == nil || !strings.Contains(err.Error(), "512 for each server") {
		t.Error(err)
	}
}
