package state

import (
	"slices"
	"sync"

	"github.com/musterhq/muster/internal/process/pace"
)

// The memory cost of an event beyond its value, in bytes: the entry with its key, and each index value with
// its slots in two topics.
const (
	eventOverhead = 400
	indexOverhead = 200
)

// Event is one committed change of one entry.
type Event struct {
	// Revision of the change.
	Revision uint64
	// Entry after the change; nil for a deletion.
	Entry *Entry
	// Prev is the entry before the change; nil for a creation.
	Prev *Entry
	// Origin is the request that caused the change.
	Origin *Origin
}

// last returns the entry that the event is about, in its last known form.
func (e Event) last() *Entry {
	if e.Entry != nil {
		return e.Entry
	}
	return e.Prev
}

func (e Event) weight() int {
	about := e.last()
	return int(about.size) + eventOverhead + indexOverhead*len(about.Index())
}

// topicKey is what a watcher can wait for: a resource, a namespace of it, or an
// index value of either.
type topicKey struct{ resource, namespace, index string }

// topics appends the event's topics to an empty slice.
func (e Event) topics(keys []topicKey) []topicKey {
	about := e.last()
	keys = append(keys, topicKey{resource: about.Key.Resource})
	if about.Key.Namespace != "" {
		keys = append(keys, topicKey{resource: about.Key.Resource, namespace: about.Key.Namespace})
	}
	for i, value := range about.Index() {
		if !slices.Contains(about.Index()[:i], value) {
			keys = appendIndex(keys, about.Key, value)
		}
	}
	if e.Entry == nil || e.Prev == nil {
		return keys
	}
	for i, value := range e.Prev.Index() { // The entry may have lost index values.
		if !slices.Contains(e.Prev.Index()[:i], value) && !slices.Contains(about.Index(), value) {
			keys = appendIndex(keys, about.Key, value)
		}
	}
	return keys
}

func appendIndex(keys []topicKey, about StoredKey, value string) []topicKey {
	keys = append(keys, topicKey{resource: about.Resource, index: value})
	if about.Namespace != "" {
		keys = append(keys, topicKey{resource: about.Resource, namespace: about.Namespace, index: value})
	}
	return keys
}

// topic lists the retained events of one topicKey by revision, which is compact and invisible to the garbage
// collector. A topic exists while it has events or waiters, so a watcher of a quiet topic is neither woken
// nor expired by other topics' events.
type topic struct {
	events  []uint64 // ascending
	evicted uint64   // events up to this revision may be compacted
	waiters int
	wake    chan struct{} // closed when events arrive or are reset; nil without waiters
}

// after returns the revisions of the events after revision.
func (t *topic) after(revision uint64) []uint64 {
	if n := len(t.events); n == 0 || t.events[n-1] <= revision {
		return nil
	}
	i, _ := slices.BinarySearch(t.events, revision+1)
	return t.events[i:]
}

func (t *topic) notify() {
	if t.wake != nil {
		close(t.wake)
		t.wake = nil
	}
}

// history is the window of committed events, limited by count and size, and indexed by topic.
type history struct {
	limits Limits
	crowds *pace.Gate // for the watchers of crowded topics

	mu       sync.Mutex
	revision uint64        // of the last change
	moved    chan struct{} // nil while no caller waits for a revision
	floor    uint64        // revision of the last compacted event
	window   []Event       // consecutive revisions
	weight   int
	topics   map[topicKey]*topic
	// floors has the last compacted event of each resource since the state was replaced, at revision start. Writes to
	// other resources thus do not make a reconnecting watcher list again.
	floors map[string]uint64
	start  uint64

	keys    []topicKey          // reused buffer
	touched map[*topic]struct{} // by the current command
}

func newHistory(limits Limits) *history {
	return &history{
		limits: limits, crowds: pace.NewGate(watchersPerCPU),
		topics: make(map[topicKey]*topic), floors: make(map[string]uint64), touched: make(map[*topic]struct{}),
	}
}

// append adds the events of a command that ended at revision. It returns the last compacted revision.
func (h *history) append(revision uint64, events []Event) (floor uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if len(events) == 0 {
		return h.floor
	}
	for _, event := range events {
		h.window = append(h.window, event)
		h.weight += event.weight()
		h.keys = event.topics(h.keys[:0])
		for _, key := range h.keys {
			t := h.topic(key)
			t.events = append(t.events, event.Revision)
			h.touched[t] = struct{}{}
		}
	}
	h.move(revision)
	for len(h.window) > h.limits.Events || h.weight > h.limits.Bytes {
		h.forget()
	}
	for t := range h.touched {
		t.notify()
	}
	clear(h.touched)
	return h.floor
}

// forgetUpTo drops the events up to revision, and returns the last compacted revision.
func (h *history) forgetUpTo(revision uint64) (floor uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for len(h.window) > 0 && h.window[0].Revision <= revision {
		h.forget()
	}
	return h.floor
}

// forget drops the oldest event from the window and from its topics, where it
// is the oldest too.
func (h *history) forget() {
	event := h.window[0]
	h.window[0] = Event{}
	h.window = h.window[1:]
	h.weight -= event.weight()
	h.floor, h.floors[event.last().Key.Resource] = event.Revision, event.Revision
	h.keys = event.topics(h.keys[:0])
	for _, key := range h.keys {
		t := h.topics[key]
		t.events = t.events[1:]
		t.evicted = event.Revision
		if h.drop(key, t) {
			delete(h.touched, t)
		}
	}
}

// event returns the retained event at revision.
func (h *history) event(revision uint64) Event { return h.window[revision-h.window[0].Revision] }

// topic returns a topic, creating it if needed.
func (h *history) topic(key topicKey) *topic {
	t, ok := h.topics[key]
	if !ok {
		t = &topic{evicted: h.evicted(key)}
		h.topics[key] = t
	}
	return t
}

// drop deletes a topic without events or waiters.
func (h *history) drop(key topicKey, t *topic) bool {
	if t.waiters > 0 || len(t.events) > 0 {
		return false
	}
	delete(h.topics, key)
	return true
}

// evicted returns the revision up to which a topic's events may be compacted.
func (h *history) evicted(key topicKey) uint64 {
	if t, ok := h.topics[key]; ok {
		return t.evicted
	}
	return max(h.start, h.floors[key.resource])
}

// reset drops all events after the state has been replaced.
func (h *history) reset(revision uint64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.move(revision)
	h.floor, h.start = revision, revision
	clear(h.floors)
	h.window, h.weight = nil, 0
	for key, t := range h.topics {
		t.events, t.evicted = nil, revision
		t.notify()
		h.drop(key, t)
	}
}
