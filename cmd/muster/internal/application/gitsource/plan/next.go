package plan

import (
	"cmp"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/instant"
)

const (
	// MaxJobs limits the jobs that run at the same time.
	MaxJobs = 32
	// turn is how long a job keeps its place while other targets wait. Its rollouts continue without it.
	turn = 2 * time.Minute
)

// Work is what the runner must start, after it has stored the status.
type Work struct {
	// Poll and Read replace any previous poll or read.
	Poll, Read bool
	Jobs       []Job
	// Wake is when to call Next again, unless an event comes first.
	Wake time.Time
}

// Next decides what to start, and records it as started.
func (s *Source) Next(now time.Time) Work {
	work := Work{Wake: now.Add(recheck)}
	s.status.Suspended = false
	if s.paused() {
		if s.count(isRunning) == 0 {
			s.status.Suspended = s.input.Requests.Suspended
			s.reject(s.input.Requests.ID)
		}
		return work
	}
	work.Read = s.nextRead(now)
	r := &s.remote
	if !r.polling && !now.Before(r.pollAt) {
		r.polling = true
		work.Poll = true
	}
	if !r.polling {
		work.Wake = r.pollAt
	}
	s.dropEmpty()
	if s.revision != nil {
		s.settle()
		s.startJobs(&work, now)
	}
	return work
}

// Idle reports whether no read or job is in progress.
func (s *Source) Idle() bool { return !s.Reading() && s.count(isRunning) == 0 }

// action returns the job that the target needs when it is due.
func (t *target) action() Action {
	switch {
	case t.State == gitstatus.Vanished:
		return Survey
	case t.Digest == "", t.State == gitstatus.RolledBack:
		return ""
	case t.State != gitstatus.Deployed:
		return Deploy
	case t.repair:
		return Inspect
	case t.followsImages:
		return UpdateImages
	case t.Unpruned:
		return Prune
	}
	return ""
}

func isRunning(t *target) bool  { return t.running != "" }
func isStopping(t *target) bool { return t.stopping }
func isSuspect(t *target) bool  { return t.Crashes >= suspectAfter }

// isAwaited is false during a retry after a backoff. Otherwise targets that fail slowly would keep a request open forever.
func isAwaited(t *target) bool {
	return t.State == gitstatus.Pending || t.stopping || t.running == Inspect || (t.due.IsZero() && t.action() != "")
}

func (s *Source) count(match func(*target) bool) int {
	n := 0
	for _, t := range s.targets {
		if match(t) {
			n++
		}
	}
	return n
}

// settle finishes the accepted requests when all targets have a result that no later success could have changed.
func (s *Source) settle() {
	if s.count(isAwaited) > 0 {
		return
	}
	for _, t := range s.targets {
		if t.reflected < s.successes && !isSuspect(t) && t.action() != UpdateImages {
			t.due = time.Time{}
		}
	}
	if s.count(isAwaited) == 0 {
		s.status.Finished = s.status.Accepted
	}
}

func (s *Source) startJobs(work *Work, now time.Time) {
	// An interrupted job could overwrite an object that has moved to another target.
	if s.count(isStopping) > 0 {
		return
	}
	free := MaxJobs - s.count(isRunning)
	suspects := s.count(func(t *target) bool { return isRunning(t) && isSuspect(t) })
	waiting := 0
	for _, path := range s.byLastStart(func(t *target) bool { return !isRunning(t) && t.action() != "" }) {
		t := s.targets[path]
		switch {
		case t.due.After(now):
			work.Wake = instant.Earliest(work.Wake, t.due)
		case isSuspect(t) && suspects > 0: // One suspect at a time reveals which one crashes the runner.
		case free == 0 && t.yielded:
		case free == 0:
			waiting++
		default:
			free--
			if isSuspect(t) {
				suspects++
			}
			work.Jobs = append(work.Jobs, s.start(path, now))
		}
	}
	s.preempt(work, waiting, now)
}

// preempt interrupts one job whose turn is over for each waiting target.
func (s *Source) preempt(work *Work, waiting int, now time.Time) {
	running := s.byLastStart(isRunning)
	for _, path := range running[:min(waiting, len(running))] {
		t := s.targets[path]
		end := t.started.Add(turn)
		if end.After(now) {
			work.Wake = instant.Earliest(work.Wake, end)
			break
		}
		t.stop(now)
		t.started = now
		t.yielded = true
	}
}

// byLastStart returns the matching targets, beginning with the one whose last job is the oldest.
func (s *Source) byLastStart(match func(*target) bool) []string {
	var paths []string
	for path, t := range s.targets {
		if match(t) {
			paths = append(paths, path)
		}
	}
	slices.SortFunc(paths, func(a, b string) int {
		return cmp.Or(s.targets[a].started.Compare(s.targets[b].started), cmp.Compare(a, b))
	})
	return paths
}

func (s *Source) start(path string, now time.Time) Job {
	t := s.targets[path]
	fresh := t.failures == 0 || t.successes < s.successes
	t.running = t.action()
	t.yielded = false
	t.started = now
	t.successes = s.successes
	if t.running == Deploy {
		t.setState(gitstatus.Deploying, now)
	}
	confirmation := s.confirmation()
	t.repairing = t.repair
	t.repair = false
	return Job{Action: t.running, Path: path, Target: t.Target, Fresh: fresh, Repair: t.repairing, Confirmed: confirmation.UIDs, Keep: confirmation.Keep}
}
