package objects

import (
	"context"

	"k8s.io/apimachinery/pkg/watch"

	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// initialBatch is how many initial events Next returns at once.
const initialBatch = 500

// initialEvents are the events that a watch has yet to send for the existing objects.
type initialEvents struct {
	entries []*state.Entry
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
	view, err := s.viewNotOlder(ctx, o.ResourceVersion)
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

// Pending reports whether Next still has initial events to return.
func (w *Watcher) Pending() bool { return len(w.initial.entries) > 0 || w.initial.end != nil }

// nextInitial returns the next batch of initial events, which is empty if no converted object matches.
func (w *Watcher) nextInitial(ctx context.Context) ([]Event, error) {
	n := min(len(w.initial.entries), initialBatch)
	out := make([]Event, n, n+1)
	for i, e := range w.initial.entries[:n] {
		out[i] = Event{Type: watch.Added, Object: listedEntry(w.target.Kind, e), Revision: e.ModRevision}
		if w.network {
			out[i].Object = networkOf(out[i].Object)
		}
	}
	if w.initial.entries = w.initial.entries[n:]; len(w.initial.entries) == 0 {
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
