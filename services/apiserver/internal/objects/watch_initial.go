package objects

import (
	"context"
	"slices"

	"k8s.io/apimachinery/pkg/watch"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// initialBatch is how many initial events Next returns at once.
const initialBatch = 500

// typicalIndexed estimates the objects with one value of an indexed field, such as the pods of a node.
const typicalIndexed = 110

// initialEvents are the events that a watch has yet to send for the existing objects.
type initialEvents struct {
	entries []*state.Entry
	batch   []Event // reused
	// end is the bookmark that follows them, or nil.
	end *Event
}

// start selects the existing objects if the watch begins with them, and returns the revision to watch from.
func (s *Service) start(ctx context.Context, w *Watcher, o WatchOptions) (uint64, error) {
	stream := o.SendInitialEvents != nil && *o.SendInitialEvents
	legacy := o.SendInitialEvents == nil && (o.ResourceVersion == "" || o.ResourceVersion == "0")
	if !stream && !legacy && o.ResourceVersion != "" && o.ResourceVersion != "0" {
		return parseWatchRevision(o.ResourceVersion)
	}
	view, err := s.views.viewNotOlder(ctx, o.ResourceVersion)
	if err != nil {
		return 0, err
	}
	if !stream && !legacy {
		return view.Revision(), nil
	}
	for e := range s.candidates(view, w.target, w.sel) {
		ok, err := w.selects(e)
		if err != nil {
			return 0, err
		}
		if ok {
			w.initial.entries = append(w.initial.entries, e)
		}
	}
	if stream && o.Bookmarks {
		w.initial.end = &Event{Type: watch.Bookmark, Revision: view.Revision(), InitialEnd: true}
	}
	return view.Revision(), nil
}

// CountInitial returns the approximate number of objects that the initial events of a watch scan.
func (s *Service) CountInitial(t Target, fieldSelector string) int {
	sel, err := parseSelector(t.Kind, "", fieldSelector)
	switch {
	case err != nil:
		return 0
	case sel.name() != "" && (t.Namespace != "" || !t.Kind.Namespaced):
		return 1
	case sel.indexed != "" && t.Namespace == "":
		return min(s.Count(t), typicalIndexed)
	}
	return s.Count(t)
}

// Pending reports whether Next still has initial events to return.
func (w *Watcher) Pending() bool { return len(w.initial.entries) > 0 || w.initial.end != nil }

// nextInitial returns the next batch of initial events, which is empty if no converted object matches.
func (w *Watcher) nextInitial(ctx context.Context) ([]Event, error) {
	n := min(len(w.initial.entries), initialBatch)
	w.initial.batch = slices.Grow(w.initial.batch, n+1)
	out := w.initial.batch[:n]
	for i, e := range w.initial.entries[:n] {
		out[i] = Event{Type: watch.Added, Object: w.object(e), Revision: e.ModRevision}
	}
	w.initial.entries = w.initial.entries[n:]
	if len(w.initial.entries) == 0 {
		if w.initial.end != nil {
			out = append(out, *w.initial.end)
		}
		w.initial = initialEvents{} // Even an empty slice would keep all entries reachable for the life of the watch.
	}
	if w.keySelector != nil {
		return w.convertInitial(ctx, out)
	}
	return out, nil
}
