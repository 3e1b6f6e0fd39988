package fair

import "sync"

// Quota divides units among tenants without waiting. A tenant gets another unit only while it holds fewer than remain
// free. One tenant can thus take half, the next a quarter, and so on. It is safe for concurrent use.
type Quota struct {
	// Size is the number of units.
	Size int
	// PerTenant is the most that a tenant may hold, unless it is 0.
	PerTenant int

	mu    sync.Mutex
	held  map[string]int
	total int
}

// Take reports whether the tenant got a unit.
func (q *Quota) Take(tenant string) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	held := q.held[tenant]
	if held >= q.Size-q.total || (q.PerTenant > 0 && held >= q.PerTenant) {
		return false
	}
	if q.held == nil {
		q.held = map[string]int{}
	}
	q.held[tenant]++
	q.total++
	return true
}

// Return gives back a unit that Take has granted.
func (q *Quota) Return(tenant string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.total--
	q.held[tenant]--
	if q.held[tenant] == 0 {
		delete(q.held, tenant)
	}
}
