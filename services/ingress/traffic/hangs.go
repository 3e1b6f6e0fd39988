package traffic

import (
	"hash/maphash"
	"slices"
	"time"
)

const (
	// slowestPeriod is how long a meter remembers its slowest response, at least. It is forgotten after twice that time.
	slowestPeriod = 3 * time.Minute
	// A response is prompt if it takes less than promptWithin. From openAfter on, it may be a long poll or a stream.
	promptWithin = time.Second
	openAfter    = 10 * time.Second
)

// waits distinguishes a backend that hangs from one that keeps requests open by design. Its size is fixed.
type waits struct {
	seed maphash.Seed
	// slowest has the waits of all responses, and slowestUsual omits long polls.
	slowest, slowestUsual recentMax
	// prompt has the hashes of URLs that have had a prompt response, each in the slot that the hash selects.
	prompt [64]uint32
	// polls has the hashes of the paths that were most recently found to be long polls.
	polls [8]uint32
	// served has the hashes of paths that have had a response, each in the slot that the hash selects.
	served [64]uint32
	// abandoned is the hash of the last path whose wait was unusual. stalled is set if no response has followed.
	abandoned uint32
	stalled   bool
}

func (w *waits) hash(text string) uint32 {
	if w.seed == (maphash.Seed{}) {
		w.seed = maphash.MakeSeed()
	}
	return uint32(maphash.String(w.seed, text))
}

func (w *waits) slot(r *Record) (slot *uint32, hash uint32) {
	hash = w.hash(r.Path) + 31*w.hash(r.Query)
	return &w.prompt[hash%uint32(len(w.prompt))], hash
}

// shouldBePrompt reports whether a request is for a page, or for a URL that has had a prompt response.
func (w *waits) shouldBePrompt(r *Record) bool {
	slot, hash := w.slot(r)
	return r.Page || *slot == hash
}

// observe learns from a request that has ended, and reports whether the request has hung.
func (w *waits) observe(r *Record, took time.Duration) (hung bool) {
	w.slowest.advance(r.Began.Add(took))
	w.slowestUsual.advance(r.Began.Add(took))
	if r.Abandoned {
		return w.hasHung(r)
	}
	if r.Waited == 0 {
		return false
	}
	w.slowest.current = max(w.slowest.current, r.Waited)
	if r.Waited < openAfter || w.shouldBePrompt(r) {
		w.slowestUsual.current = max(w.slowestUsual.current, r.Waited)
	}
	w.stalled = false
	if r.Status >= 400 || r.Err != nil {
		return false
	}
	path := w.hash(r.Path)
	w.served[path%uint32(len(w.served))] = path
	if took < promptWithin {
		slot, hash := w.slot(r)
		*slot = hash
	}
	return false
}

// hasHung evaluates an abandoned request. A user who leaves a slow page has not waited longer than responses take.
func (w *waits) hasHung(r *Record) bool {
	if w.shouldBePrompt(r) {
		hung := r.Waited > w.slowestUsual.value()
		w.stalled = w.stalled || hung
		return hung
	}
	path := w.hash(r.Path)
	if r.Waited <= w.slowest.value() || slices.Contains(w.polls[:], path) {
		return false
	}
	isPoll := r.Overtaken || w.looksLikePoll(r, path)
	if isPoll {
		copy(w.polls[1:], w.polls[:])
		w.polls[0] = path
	}
	w.abandoned = path
	w.stalled = !r.Overtaken
	return !isPoll
}

// looksLikePoll recognizes a long poll that no request has overtaken. A backend that hangs stalls more than one path, or a
// path that it has served before.
func (w *waits) looksLikePoll(r *Record, path uint32) bool {
	if w.stalled || w.served[path%uint32(len(w.served))] == path {
		return false
	}
	return r.Waited >= openAfter || path == w.abandoned
}

// isLatency reports whether the backend's speed has determined how long a request took.
func (w *waits) isLatency(r *Record, took time.Duration) bool {
	switch {
	case r.Status < 200:
		return false
	case r.Fault != "":
		return true
	case r.Interrupted || r.Status == StatusClientClosed:
		return false
	}
	return took < openAfter || w.shouldBePrompt(r)
}

// recentMax has the longest durations of the current slowestPeriod, and of the period before.
type recentMax struct {
	began             time.Time
	current, previous time.Duration
}

func (x *recentMax) value() time.Duration { return max(x.current, x.previous) }

func (x *recentMax) advance(now time.Time) {
	switch age := now.Sub(x.began); {
	case age >= 2*slowestPeriod:
		*x = recentMax{began: now}
	case age >= slowestPeriod:
		*x = recentMax{began: x.began.Add(slowestPeriod), previous: x.current}
	}
}
