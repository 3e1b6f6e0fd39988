package fair

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// repayInterval is the shortest time between two repayments.
const repayInterval = 100 * time.Millisecond

// Budget limits the average rate at which all tenants together consume something, such as CPU time. Consumption is a
// debt, and the rate repays the tenants' debts in equal parts. A tenant that consumes less than its part is therefore
// never affected by the others. It is safe for concurrent use.
type Budget struct {
	// Rate is in units per second.
	Rate float64
	// Credit is the debt up to which a tenant may continue.
	Credit float64

	mu     sync.Mutex
	debts  map[string]float64
	repaid time.Time
}

// Charge adds to a tenant's debt.
func (b *Budget) Charge(tenant string, units float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.repay()
	if b.debts == nil {
		b.debts = map[string]float64{}
	}
	b.debts[tenant] += units
}

// Allows reports whether a tenant's debt is within the credit.
func (b *Budget) Allows(tenant string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.repay()
	return b.debts[tenant] <= b.Credit
}

func (b *Budget) repay() {
	elapsed := time.Since(b.repaid)
	if elapsed < repayInterval {
		return
	}
	b.repaid = time.Now()
	// Small debts come first, so that the others get what they leave.
	tenants := slices.SortedFunc(maps.Keys(b.debts), func(x, y string) int { return cmp.Compare(b.debts[x], b.debts[y]) })
	funds := b.Rate * elapsed.Seconds()
	for i, tenant := range tenants {
		part := min(b.debts[tenant], funds/float64(len(tenants)-i))
		funds -= part
		b.debts[tenant] -= part
		if b.debts[tenant] <= 0 {
			delete(b.debts, tenant)
		}
	}
}
