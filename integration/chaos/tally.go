package chaos

import (
	"fmt"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/musterhq/muster/integration/framework/linearizability"
)

// tally counts while a run goes on.
type tally struct {
	mu       sync.Mutex
	stats    Stats
	failures []string
	start    time.Time
	last     time.Time // when a write was acknowledged last
}

func newTally() tally {
	return tally{stats: Stats{Faults: map[string]int{}}, start: time.Now(), last: time.Now()}
}

func (t *tally) fail(format string, args ...any) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failures = append(t.failures, strings.TrimSpace(fmt.Sprintf(format, args...)))
}

func (t *tally) began(kind string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stats.Faults[kind]++
}

func (t *tally) count(r linearizability.Request, response linearizability.Response) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stats.Operations++
	switch response.Outcome {
	case linearizability.Unknown:
		t.stats.Unknown++
	case linearizability.Refused:
		t.stats.Refused++
	}
	if len(r.Steps) > 0 && response.Outcome == linearizability.Done {
		t.stats.Gap = max(t.stats.Gap, time.Since(t.last))
		t.last = time.Now()
	}
}

func (t *tally) sum(watches []linearizability.Watch) Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stats
	s.Faults, s.Took = maps.Clone(s.Faults), time.Since(t.start)
	for _, w := range watches {
		for _, r := range w.Records {
			switch r.Kind {
			case linearizability.Added, linearizability.Modified, linearizability.Deleted:
				s.Events++
			case linearizability.Resume:
				s.Resumed++
			case linearizability.Expired:
				s.Expired++
			}
		}
	}
	return s
}
