package budget_test

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/process/budget"
)

func TestLargeAccountsLeaveMemoryToOthers(t *testing.T) {
	ctx := budget.WithPool(t.Context(), 128<<20)
	var accounts []*budget.Account
	fill := func(limit int64) {
		t.Helper()
		a := budget.Open(ctx)
		accounts = append(accounts, a)
		if below, above := a.Take(limit), a.Take(1); below != nil || !errors.Is(above, budget.ErrExceeded) {
			t.Fatalf("at %d bytes: %v; one more: %v", limit, below, above)
		}
	}
	fill(64 << 20)
	fill(32 << 20)
	for range 2 + 16 { // The rest of the pool, and the overdraft.
		fill(16 << 20)
	}
	fill(0)
	for _, a := range accounts {
		a.Close()
	}
	fill(64 << 20)
}

func TestTimeGrowsWithSize(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := budget.WithTime(t.Context(), 3600<<20)
		defer cancel()
		start := time.Now()
		<-ctx.Done()
		if err := budget.Explain(ctx, context.DeadlineExceeded); time.Since(start) != 13*time.Hour || !errors.Is(err, budget.ErrExceeded) {
			t.Errorf("after %v: %v", time.Since(start), err)
		}
	})
}
