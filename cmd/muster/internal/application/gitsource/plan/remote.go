package plan

import (
	"time"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	maxPollBackoff = 5 * time.Minute
	// readPatience is how long a read continues after a newer commit, so that frequent commits cannot starve all reads.
	readPatience = 2 * time.Minute
)

// version identifies the input of a read.
type version struct{ commit, key string }

// remote schedules polls, which find the ref's commit, and reads, which clone and render it.
type remote struct {
	polling      bool
	pollAt       time.Time
	pollFailures int
	// head is the commit of a poll that has not been acted on yet.
	head string

	// reading is the read in progress, which began at readStarted for readRequest.
	reading     version
	readStarted time.Time
	readRequest int64
	// last is the last read that ended. If it may end differently another time, readFailures is not 0.
	last         version
	lastFailure  *gitstatus.Failure
	readAt       time.Time
	readFailures int
}

// pollAgain voids a poll in progress, because it may have begun before the push that the user waits for.
func (r *remote) pollAgain() {
	r.polling = false
	r.pollAt = time.Time{}
	r.pollFailures = 0
	r.head = ""
}

// Polling reports whether a poll's result is still wanted.
func (s *Source) Polling() bool { return s.remote.polling }

// Reading reports whether a read's result is still wanted.
func (s *Source) Reading() bool { return s.remote.reading != version{} }

func (s *Source) stopReading() {
	if s.Reading() {
		s.remote.reading = version{}
		s.status.Reading = nil
	}
}

// Polled records the result of a poll.
func (s *Source) Polled(commit string, failure *gitstatus.Failure, now time.Time) {
	r := &s.remote
	r.polling = false
	interval := s.input.Interval
	if failure != nil {
		limit := max(interval, min(5*interval, maxPollBackoff))
		r.pollAt = now.Add(wait.Exponential(min(interval, firstRetry), limit, r.pollFailures))
		r.pollFailures++
		s.status.Failure = continued(s.status.Failure, failure, now)
		s.reject(s.input.Requests.ID)
		return
	}
	r.pollAt = now.Add(interval)
	r.pollFailures = 0
	r.head = commit
	if commit != r.reading.commit && (s.input.Requests.ID > r.readRequest || now.Sub(r.readStarted) > readPatience) {
		s.stopReading()
	}
}

// nextRead acts on the last poll, and reports whether a read must start.
func (s *Source) nextRead(now time.Time) bool {
	r := &s.remote
	if r.head == "" || s.Reading() {
		return false
	}
	head := version{r.head, s.input.Key}
	r.head = ""
	request := s.input.Requests.ID
	// The key of a read that crashed is unknown.
	known := r.last == head || r.last == version{commit: head.commit}
	retry := r.readFailures > 0 && (request > s.status.Accepted || !now.Before(r.readAt))
	if known && !retry {
		s.conclude(request, now)
		return false
	}
	if !known {
		r.readFailures = 0
	}
	r.reading = head
	r.readStarted = now
	r.readRequest = request
	if s.status.Reading == nil || s.status.Reading.Commit != head.commit {
		s.status.Reading = &gitstatus.Reading{Commit: head.commit}
	}
	return true
}

// Read records the result of a read: a revision, whose commit may be newer than the poll's, or a failure.
func (s *Source) Read(revision *Revision, failure *gitstatus.Failure, now time.Time) {
	r := &s.remote
	r.last = r.reading
	r.lastFailure = failure
	s.stopReading()
	if failure == nil {
		r.last.commit = revision.Commit.ID
		s.inheritDigests(revision, r.last)
		s.adopt(revision, now)
	}
	switch {
	case failure != nil && failure.Cause.IsFetch():
		r.readAt = now.Add(wait.Exponential(min(s.input.Interval, firstRetry), maxPollBackoff, r.readFailures))
		r.pollAt = instant.Earliest(r.pollAt, r.readAt)
		r.readFailures++
	case failure != nil || revision.exhaustedLimit():
		r.readAt = now.Add(costlyBackoff(r.readFailures))
		r.readFailures++
	default:
		r.readFailures = 0
	}
	s.conclude(r.readRequest, now)
}

// conclude responds to the requests up to id with the result of the last read.
func (s *Source) conclude(id int64, now time.Time) {
	if s.remote.lastFailure != nil {
		s.status.Failure = continued(s.status.Failure, s.remote.lastFailure, now)
		s.reject(id)
		return
	}
	s.status.Failure = continued(s.status.Failure, s.revision.Failure, now)
	s.accept(id, now)
}

// exhaustedLimit reports whether a target's failure could be due to a busy node.
func (r *Revision) exhaustedLimit() bool {
	for _, t := range r.Targets {
		if t.Failure != nil && (t.Failure.Cause == gitstatus.CauseLimit || t.Failure.Cause == gitstatus.CauseCrashed) {
			return true
		}
	}
	return false
}
