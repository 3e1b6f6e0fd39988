package compress

import (
	"maps"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/instant"
)

const (
	// With a debt above admitDebt, new responses are not compressed. A response cannot change its coding, so above
	// maxDebt the responses in progress wait.
	admitDebt = time.Second
	maxDebt   = 2 * time.Second
	// maxCharge limits the charge for one call of an encoder. Go has no CPU clock for a goroutine, and a call
	// that takes longer has been preempted.
	maxCharge = 5 * time.Millisecond
)

// budget limits the CPU time of all encoders to some cores, and that of one namespace to half of those cores. It
// records debts, as the times at which they will be repaid.
type budget struct {
	cores float64

	mu          sync.Mutex
	all         time.Time
	byNamespace map[string]time.Time
}

// charge records that an encoder has run from began until now.
func (b *budget) charge(namespace string, began, now time.Time) {
	cost := time.Duration(float64(min(now.Sub(began), maxCharge)) / b.cores)
	b.mu.Lock()
	defer b.mu.Unlock()
	own, known := b.byNamespace[namespace]
	if !known {
		maps.DeleteFunc(b.byNamespace, func(_ string, repaid time.Time) bool { return repaid.Before(now) })
	}
	b.all = instant.Latest(b.all, now).Add(cost)
	b.byNamespace[namespace] = instant.Latest(own, now).Add(2 * cost)
}

// debt returns the time until both the proxy's debt and the namespace's debt are repaid.
func (b *budget) debt(namespace string, now time.Time) time.Duration {
	b.mu.Lock()
	defer b.mu.Unlock()
	return instant.Latest(instant.Latest(b.all, b.byNamespace[namespace]), now).Sub(now)
}
