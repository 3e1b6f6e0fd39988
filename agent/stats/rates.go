package stats

import (
	"maps"
	"sync"
	"time"
)

// A CPU rate is the mean between two samples whose distance is within these bounds. The lower bound is
// kubelet's sampling period.
const (
	rateShortest = 10 * time.Second
	rateLongest  = 2 * time.Minute
)

// rates computes CPU usage in cores from the samples of earlier requests. It takes no samples itself.
type rates struct {
	mu   sync.Mutex
	seen map[string]*seen
}

type seen struct {
	cpu   time.Duration
	at    time.Time
	rate  float64 // cores, between the two measurements before
	known bool
}

// cores returns the CPU usage of the named cgroup, or false if it is not known yet.
func (r *rates) cores(name string, cpu time.Duration, now time.Time) (cores float64, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := r.seen[name]
	if last == nil || now.Sub(last.at) > rateLongest || cpu < last.cpu {
		if r.seen == nil {
			r.seen = map[string]*seen{}
		}
		r.seen[name] = &seen{cpu: cpu, at: now}
		return 0, false
	}
	if passed := now.Sub(last.at); passed >= rateShortest {
		*last = seen{cpu: cpu, at: now, rate: float64(cpu-last.cpu) / float64(passed), known: true}
	}
	return last.rate, last.known
}

// forget drops the entries that have not been requested recently.
func (r *rates) forget(now time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.seen, func(_ string, last *seen) bool { return now.Sub(last.at) > rateLongest })
}
