package traffic

import (
	"encoding/json"
	"net/http"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
)

// Trials counts the attempts of both sides of rollouts. The zero value is ready to use.
type Trials struct {
	mu     sync.Mutex
	trials map[trialKey]*Trial
}

type trialKey struct{ namespace, name string }

// Trial counts for one rollout.Traffic.Trial. A nil Trial counts nothing.
type Trial struct {
	users int // under the lock of Trials

	mu     sync.Mutex
	counts rollout.Counts
}

// Use returns a trial's counter, or nil if name is empty. The counts exist until every user has called release, so
// a user that replaces another must call Use first.
func (ts *Trials) Use(namespace, name string) (t *Trial, release func()) {
	if name == "" {
		return nil, func() {}
	}
	key := trialKey{namespace, name}
	ts.mu.Lock()
	defer ts.mu.Unlock()
	if ts.trials == nil {
		ts.trials = map[trialKey]*Trial{}
	}
	t = ts.trials[key]
	if t == nil {
		t = &Trial{}
		ts.trials[key] = t
	}
	t.users++
	return t, func() {
		ts.mu.Lock()
		defer ts.mu.Unlock()
		t.users--
		if t.users == 0 {
			delete(ts.trials, key)
		}
	}
}

// Count records an attempt on the new or the stable side. took is the time until the response headers. An attempt
// has failed if it has a Fault.
func (t *Trial) Count(isNew, failed bool, took time.Duration) {
	if t == nil {
		return
	}
	side := &t.counts.Stable
	if isNew {
		side = &t.counts.New
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if failed {
		side.Fail(time.Now())
	} else {
		side.Succeed(took)
	}
}

// ServeHTTP serves rollout.CountsPath.
func (ts *Trials) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	ts.mu.Lock()
	t := ts.trials[trialKey{query.Get("namespace"), query.Get("trial")}]
	ts.mu.Unlock()
	var counts rollout.Counts
	if t != nil {
		t.mu.Lock()
		counts = t.counts
		t.mu.Unlock()
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(&counts)
}
