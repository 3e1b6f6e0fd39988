// Package plan makes a runner's decisions: when to poll and read a repository, which jobs to start and stop, and what
// the status says. It does no I/O and has no clock. The caller must store the status before it starts any work.
package plan

import (
	"maps"
	"slices"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/settings"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

// Source is the state of a source. Only its status must survive a restart.
type Source struct {
	status  gitstatus.Status
	input   Input
	targets map[string]*target
	remote  remote
	// inherited is empty unless the version of Muster has changed since the last read.
	inherited inheritance
	// revision is nil until a commit has been read.
	revision *Revision
	// successes counts deployments. Each may have provided what another target lacked, or adopted its objects.
	successes   int
	lastSuccess time.Time
}

// target adds a schedule to a target's status.
type target struct {
	gitstatus.Target
	followsImages bool
	// repair is true from a user's request until the next job starts. repairing is true for that job.
	repair, repairing bool
	// running is empty without a job. A stopping job's result is void.
	running  Action
	stopping bool
	// yielded is true after the target has lost its place to another. It does not displace a third in turn.
	yielded bool
	// started and successes describe the start of the last job.
	started   time.Time
	successes int
	// reflected is the number of successes that the last result has taken into account.
	reflected int
	// due is the time for the next job. The zero time means immediately, and that a request waits for the job.
	due      time.Time
	failures int
}

// Input is what the commands have told the runner.
type Input struct {
	// Key changes with the settings and the Secret, and is not empty.
	Key      string
	Interval time.Duration
	Requests settings.Requests
	// Invalid is set if the settings cannot be used.
	Invalid *gitstatus.Failure
}

// New continues from a stored status. crashed is true if the status' writer was a previous container of this pod.
func New(stored gitstatus.Status, crashed bool, now time.Time) *Source {
	s := &Source{status: stored, targets: map[string]*target{}}
	s.status.Targets = nil
	s.recoverReading(crashed, now)
	for path, status := range stored.Targets {
		t := &target{Target: status}
		t.recover(crashed, now)
		s.targets[path] = t
	}
	return s
}

// Status returns the status to store. The caller must not change the targets' contents.
func (s *Source) Status() gitstatus.Status {
	status := s.status
	status.Targets = make(map[string]gitstatus.Target, len(s.targets))
	for path, t := range s.targets {
		status.Targets[path] = t.Target
	}
	return status
}

// Configure takes the current input.
func (s *Source) Configure(input Input, now time.Time) {
	before := s.input
	s.input = input
	if before.Key == "" {
		s.inheritInput()
		s.afterCrash(now)
	}
	if input.Key != before.Key || input.Requests.ID != before.Requests.ID || input.Requests.Suspended != before.Requests.Suspended {
		s.remote.pollAgain()
	}
	if input.Key != before.Key || s.paused() {
		s.stopReading()
	}
	if input.Invalid != nil {
		s.status.Failure = continued(s.status.Failure, input.Invalid, now)
	}
	if s.paused() {
		s.StopAll(now)
	}
	// The revision may be outdated by the end of the pause.
	if s.paused() && s.revision != nil {
		s.revision = nil
		s.remote = remote{}
	}
}

func (s *Source) paused() bool { return s.input.Requests.Suspended || s.input.Invalid != nil }

// StopAll interrupts all work.
func (s *Source) StopAll(now time.Time) {
	s.stopReading()
	for _, t := range s.targets {
		t.stop(now)
	}
}

// Stop interrupts a target's job, which will start again.
func (s *Source) Stop(path string, now time.Time) { s.targets[path].stop(now) }

// Stopping reports whether the caller must cancel a target's job.
func (s *Source) Stopping(path string) bool { return s.targets[path].stopping }

// accept acts on the requests up to id, for which the current revision is recent enough.
func (s *Source) accept(id int64, now time.Time) {
	requests := s.input.Requests
	if requests.Force > s.status.Forced && requests.Force <= id {
		s.status.Forced = requests.Force
		for _, t := range s.targets {
			t.force(now)
		}
	}
	if id <= s.status.Accepted {
		return
	}
	s.status.Accepted = id
	confirmation := s.confirmation()
	decided := slices.Concat(confirmation.UIDs, confirmation.Keep)
	for _, t := range s.targets {
		if confirmation.ID != id {
			t.requestRepair(now)
		}
		t.reschedule(now)
		if slices.ContainsFunc(t.Held, func(h gitstatus.Held) bool { return slices.Contains(decided, h.UID) }) {
			t.stop(now)
		}
	}
	for _, path := range confirmation.Forget {
		t := s.targets[path]
		if t != nil && t.State == gitstatus.Vanished {
			t.setLocation(Location{})
		}
	}
}

// confirmation is valid only after the runner has polled, because a newer commit may declare the objects again.
func (s *Source) confirmation() settings.Confirmation {
	c := s.input.Requests.Prune
	if c.ID <= s.status.Finished || c.ID > s.status.Accepted {
		return settings.Confirmation{}
	}
	return c
}

// reject finishes the requests up to id without acting on them.
func (s *Source) reject(id int64) {
	if id > s.status.Accepted || s.revision == nil || s.paused() {
		s.status.Accepted = max(s.status.Accepted, id)
		s.status.Finished = s.status.Accepted
	}
}

// dropEmpty removes the vanished targets that have no objects.
func (s *Source) dropEmpty() {
	maps.DeleteFunc(s.targets, func(_ string, t *target) bool {
		return t.State == gitstatus.Vanished && t.running == "" && locationOf(t.Target) == Location{}
	})
}

// continued returns a failure with the time at which the failures began.
func continued(previous, next *gitstatus.Failure, now time.Time) *gitstatus.Failure {
	if next == nil {
		return nil
	}
	failure := *next
	failure.Since = stamp(now)
	if previous != nil {
		failure.Since = previous.Since
	}
	return &failure
}

func stamp(now time.Time) time.Time { return now.UTC().Truncate(time.Second) }
