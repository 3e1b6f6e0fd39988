package plan

import (
	"fmt"
	"maps"
	"time"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
)

// suspectAfter is the number of crashes at which the work in progress counts as their cause. One may be a reboot.
const suspectAfter = 2

// costlyBackoff delays work that has exhausted a limit, and probably will again.
func costlyBackoff(failures int) time.Duration {
	return wait.Exponential(time.Minute, 24*time.Hour, 2*failures)
}

func crashFailure(crashes int, doing string) *gitstatus.Failure {
	return &gitstatus.Failure{
		Cause: gitstatus.CauseCrashed,
		Message: fmt.Sprintf("the runner crashed %d times while %s: if its pod shows OOMKilled, remove large files or split the source",
			crashes, doing),
	}
}

func (s *Source) recoverReading(crashed bool, now time.Time) {
	before := s.status.Reading
	s.status.Reading = nil
	if before == nil || !crashed {
		return
	}
	crashes := before.Crashes + 1
	s.status.Reading = &gitstatus.Reading{Commit: before.Commit, Crashes: crashes}
	if crashes >= suspectAfter {
		s.remote.last = version{commit: before.Commit}
		s.remote.lastFailure = crashFailure(crashes, "reading commit "+gitstatus.ShortCommit(before.Commit))
		s.remote.readAt = now.Add(costlyBackoff(crashes - suspectAfter))
		s.remote.readFailures = 1
	}
}

// afterCrash rejects the request that was open during a crashed read. Otherwise it would repeat the read forever.
func (s *Source) afterCrash(now time.Time) {
	if s.remote.lastFailure != nil {
		s.conclude(s.input.Requests.ID, now)
	}
}

func (t *target) recover(crashed bool, now time.Time) {
	if t.State == gitstatus.Deploying {
		t.setState(gitstatus.Pending, now)
		if crashed {
			t.Crashes++
		}
	}
	if t.Crashes >= suspectAfter {
		t.setState(gitstatus.Failed, now)
		t.Failure = continued(t.Failure, crashFailure(t.Crashes, "deploying this target"), now)
		t.due = now.Add(costlyBackoff(t.Crashes - suspectAfter))
	}
	// A restart is no reason to run a failed Job again.
	if t.State == gitstatus.Failed {
		t.failures = 1
	}
}

// Distrust corrects a status that a restore or another runner has written, with what this runner knew. The cluster
// may have a mixture of the two, so each deployed target on which they disagree must be applied again.
func Distrust(stored, known gitstatus.Status) (corrected gitstatus.Status, changed bool) {
	stored.Targets = maps.Clone(stored.Targets)
	for path, t := range stored.Targets {
		mine, ok := known.Targets[path]
		agree := mine.State == t.State && mine.Digest == t.Digest
		if ok && !agree && (t.State == gitstatus.Deployed || t.State == gitstatus.Deploying) {
			t.State = gitstatus.Pending
			stored.Targets[path] = t
			changed = true
		}
	}
	return stored, changed
}
