package state

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"
)

// Indexed yields the entries of a resource in all namespaces that have an index value, in the order of List.
//
// Every agent lists the pods of its node, so scanning all pods for each agent would take quadratic time. Maintaining
// an index would slow every write. Instead, one scan groups the entries by their index values, and later calls add
// the entries that the watch history names for the value.
func (s *Store) Indexed(v View, resource, value string) iter.Seq[*Entry] {
	candidates := s.candidates(v, topicKey{resource: resource, index: value})
	slices.SortFunc(candidates, func(a, b *Entry) int {
		return cmp.Or(cmp.Compare(a.Key.Namespace, b.Key.Namespace), cmp.Compare(a.Key.Name, b.Key.Name))
	})
	candidates = slices.CompactFunc(candidates, func(a, b *Entry) bool { return a.Key.Plain() == b.Key.Plain() })
	return func(yield func(*Entry) bool) {
		for _, c := range candidates {
			if e, ok := v.Get(c.Key.Plain()); ok && slices.Contains(e.Index(), value) && !yield(e) {
				return
			}
		}
	}
}

// grouping is a resource's entries at one revision, by index value.
type grouping struct {
	revision uint64
	entries  map[string][]*Entry
}

// scans caches the last scan of each resource.
type scans struct {
	mu         sync.Mutex // held during a scan, so that concurrent callers share it
	byResource map[string]grouping
}

// candidates returns some version of each entry that has the topic's index value in the view, among other entries.
func (s *Store) candidates(v View, key topicKey) []*Entry {
	_ = s.Reach(context.Background(), min(v.Revision(), s.Revision())) // Events are published right after their version.
	s.scans.mu.Lock()
	defer s.scans.mu.Unlock()
	if last, ok := s.scans.byResource[key.resource]; ok {
		if changed, ok := s.history.changed(key, min(last.revision, v.Revision()), max(last.revision, v.Revision())); ok {
			return append(changed, last.entries[key.index]...)
		}
	}
	now := grouping{revision: v.Revision(), entries: map[string][]*Entry{}}
	for e := range v.List(key.resource, "") {
		for _, value := range e.Index() {
			now.entries[value] = append(now.entries[value], e)
		}
	}
	if s.scans.byResource == nil {
		s.scans.byResource = map[string]grouping{}
	}
	s.scans.byResource[key.resource] = now
	return slices.Clone(now.entries[key.index])
}

// forget drops the scans before a revision, which keep replaced entries reachable.
func (s *scans) forget(before uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for resource, last := range s.byResource {
		if last.revision < before {
			delete(s.byResource, resource)
		}
	}
}

// changed returns the entries of a topic's events after a revision. It returns false if any event up to upTo may be
// compacted or not yet published.
func (h *history) changed(key topicKey, after, upTo uint64) (entries []*Entry, ok bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.floor > after || h.revision < upTo {
		return nil, false
	}
	if t, ok := h.topics[key]; ok {
		for _, revision := range t.after(after) {
			entries = append(entries, h.event(revision).last())
		}
	}
	return entries, true
}
