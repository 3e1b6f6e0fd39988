package state

import (
	"strings"

	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
)

// Origin describes the request that caused an event. It is the same on every member, but is not part of the
// state. The events of one request share it.
type Origin struct {
	// First is the revision of the request's first event.
	First uint64
	// Time is the time of the command, in Unix nanoseconds.
	Time int64
	// Author is never nil, but is empty if the transaction names none.
	Author *Author
}

// Author is who sent a request. See storev1.Author.
type Author struct {
	User, Impersonator, Client, Command string
	GitSource, GitCommit                string
	Component, GitImageUpdate           bool
}

// maxAuthors limits the interned authors.
const maxAuthors = 1024

// origins creates the origins of one command after the other.
type origins struct {
	time    int64
	spare   []Origin // one allocation serves a whole command
	authors map[Author]*Author
}

func (o *origins) begin(cmd *storev1.Command) {
	o.time, o.spare = cmd.GetTimeUnixNano(), make([]Origin, 0, len(cmd.GetTransactions()))
}

// attribute sets the origin of a transaction's events.
func (o *origins) attribute(events []Event, tx *storev1.Transaction, result *storev1.Result) {
	if len(events) == 0 {
		return
	}
	var author *storev1.Author
	var origin *Origin
	authors, first := tx.GetAuthors(), events[0].Revision
	if tx.GetExpire() != nil {
		origin = o.new(first, &storev1.Author{Component: true})
		for i := range events {
			events[i].Origin = origin
		}
	}
	for operation, revision := range result.GetRevisions() {
		for len(authors) > 0 && int(authors[0].GetFirstOperation()) <= operation {
			author, authors, origin = authors[0], authors[1:], nil
		}
		if revision == 0 {
			continue
		}
		if origin == nil {
			origin = o.new(revision, author)
		}
		events[revision-first].Origin = origin
	}
}

func (o *origins) new(first uint64, a *storev1.Author) *Origin {
	author, ok := o.authors[Author{
		User: a.GetUser(), Impersonator: a.GetImpersonator(), Client: a.GetClient(), Command: a.GetCommand(), Component: a.GetComponent(),
		GitSource: a.GetGitSource(), GitCommit: a.GetGitCommit(), GitImageUpdate: a.GetGitImageUpdate(),
	}]
	if !ok {
		if o.authors == nil || len(o.authors) == maxAuthors {
			o.authors = map[Author]*Author{}
		}
		// The message aliases the log entry.
		author = &Author{
			User: strings.Clone(a.GetUser()), Impersonator: strings.Clone(a.GetImpersonator()),
			Client: strings.Clone(a.GetClient()), Command: strings.Clone(a.GetCommand()), Component: a.GetComponent(),
			GitSource: strings.Clone(a.GetGitSource()), GitCommit: strings.Clone(a.GetGitCommit()), GitImageUpdate: a.GetGitImageUpdate(),
		}
		o.authors[*author] = author
	}
	o.spare = append(o.spare, Origin{First: first, Time: o.time, Author: author})
	return &o.spare[len(o.spare)-1]
}

// EventsAfter appends the events of all resources after a revision to a buffer, up to its capacity. It does
// not block, and returns ErrTooOld if the next event has been compacted.
func (s *Store) EventsAfter(to []Event, revision uint64) ([]Event, error) {
	h := s.history
	h.mu.Lock()
	defer h.mu.Unlock()
	if revision < h.floor {
		return to, ErrTooOld
	}
	events := h.window[min(revision-h.floor, uint64(len(h.window))):]
	return append(to, events[:min(len(events), cap(to)-len(to))]...), nil
}

// Compacted returns the revision up to which events are no longer available.
func (s *Store) Compacted() uint64 {
	s.history.mu.Lock()
	defer s.history.mu.Unlock()
	return s.history.floor
}
