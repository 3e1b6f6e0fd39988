package plan

import (
	"math"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	firstRetry = 5 * time.Second
	// recheck is the longest backoff, and the time between two checks of objects that were not pruned.
	recheck = 10 * time.Minute
	// noticeTime is how long a job takes to benefit from the success of another target.
	noticeTime = 30 * time.Second
	// maxRejected is the number of rolled-back digests that a target remembers.
	maxRejected = 4
)

func (t *target) setState(state gitstatus.State, now time.Time) {
	t.State = state
	t.Since = stamp(now)
	t.Progress = ""
}

func (t *target) setLocation(l Location) {
	t.Inventory = l.Inventory
	t.Namespace = l.Namespace
	t.Project = l.Project
}

func (t *target) stop(now time.Time) {
	t.stopping = t.running != ""
	if t.State == gitstatus.Deploying {
		t.setState(gitstatus.Pending, now)
	}
}

// reset forgets everything that belongs to the target's previous content.
func (t *target) reset(state gitstatus.State, now time.Time) {
	t.stop(now)
	location := locationOf(t.Target)
	t.Target = gitstatus.Target{Kind: t.Kind, Commit: t.Commit, Rejected: t.Rejected}
	t.setLocation(location)
	t.setState(state, now)
	t.started = time.Time{}
	t.yielded = false
	t.due = time.Time{}
	t.failures = 0
}

// reschedule ends a backoff, and restarts a job whose decisions about pruning may be outdated.
func (t *target) reschedule(now time.Time) {
	t.due = time.Time{}
	t.failures = 0
	if t.running == Prune || t.running == Survey {
		t.stop(now)
	}
}

// requestRepair interrupts a retry, which may only be observing. A first attempt applies everything anyway.
func (t *target) requestRepair(now time.Time) {
	switch {
	case t.running != Deploy:
		t.repair = true
	case t.failures > 0 && !t.repairing:
		t.repair = true
		t.stop(now)
	}
}

func (t *target) force(now time.Time) {
	digest := t.Digest
	if digest == "" {
		return
	}
	t.reset(gitstatus.Pending, now)
	t.Digest = digest
	t.Forced = true
	t.Rejected = slices.DeleteFunc(slices.Clone(t.Rejected), func(d string) bool { return d == digest })
}

// Progress records a deployment's last message.
func (s *Source) Progress(path, message string) {
	t := s.targets[path]
	if t.State == gitstatus.Deploying {
		t.Progress = message
	}
}

// Done records the end of a target's job.
func (s *Source) Done(path string, result Result, now time.Time) {
	t := s.targets[path]
	action := t.running
	t.running = ""
	if t.stopping {
		t.stopping = false
		t.repair = t.repair || t.repairing
		return
	}
	if action == Inspect {
		t.inspected(result, now)
		return
	}
	t.Failure = continued(t.Failure, result.Failure, now)
	t.Warnings = result.Warnings
	t.Held = result.Held
	t.HeldCount = len(result.Held)
	t.Unpruned = result.Remaining
	t.reflected = t.successes
	if now.Sub(s.lastSuccess) > noticeTime {
		t.reflected = s.successes
	}
	// A renamed target's objects are about to be adopted.
	moving := action == Survey && len(result.Held) == 0
	if result.Failure == nil && !moving {
		t.failures = 0
		t.due = now.Add(recheck)
	} else {
		t.due = now.Add(wait.Exponential(firstRetry, recheck, t.failures))
		t.failures++
	}
	switch {
	case action == Deploy:
		s.deployed(t, result, now)
	case result.Failure != nil && result.Failure.Cause == gitstatus.CauseDeploy:
		// The job has found that the cluster lacks the deployment.
		t.setState(gitstatus.Failed, now)
	case action == Survey && result.Failure == nil && !result.Remaining:
		t.setLocation(Location{})
	}
	if action == UpdateImages && !result.Next.IsZero() {
		t.due = now.Add(max(result.Next.Sub(now), time.Second))
	}
	if t.repair && t.State == gitstatus.Deployed { // The request came during the job.
		t.due = time.Time{}
	}
}

// inspected has a target that differs from the cluster deployed again.
func (t *target) inspected(result Result, now time.Time) {
	if result.Drifted || result.Failure != nil {
		t.setState(gitstatus.Pending, now)
		t.repair = true
	}
}

func (s *Source) deployed(t *target, result Result, now time.Time) {
	t.Forced = false
	t.Crashes = 0
	switch {
	case result.Failure == nil:
		s.successes++
		s.lastSuccess = now
		t.setState(gitstatus.Deployed, now)
		t.Unpruned = t.Unpruned || t.Inventory != ""
		t.due = time.Time{}
	case result.Failure.Cause == gitstatus.CauseRolledBack:
		t.setState(gitstatus.RolledBack, now)
		t.Rejected = append([]string{t.Digest}, t.Rejected[:min(len(t.Rejected), maxRejected-1)]...)
	case result.NoRetry:
		t.setState(gitstatus.Failed, now)
		t.due = now.Add(math.MaxInt64)
	default:
		t.setState(gitstatus.Failed, now)
	}
}
