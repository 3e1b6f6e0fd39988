package runner

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/plan"
	"github.com/musterhq/muster/internal/model/gitstatus"
)

// maxSnapshots bounds the disk space. Beyond it, the jobs of the oldest snapshot start again from the newest.
const maxSnapshots = 2

// job is a running plan.Job.
type job struct {
	*task
	snapshot Snapshot
	progress atomic.Pointer[string]
	sampled  time.Time
}

func (s *session) start(ctx context.Context, work plan.Work) {
	if work.Poll {
		s.startPoll(ctx, s.spec)
	}
	if work.Read {
		s.startRead(ctx, s.spec)
	}
	for _, planned := range work.Jobs {
		s.startJob(ctx, planned)
	}
}

func (s *session) startPoll(ctx context.Context, spec Spec) {
	var commit string
	var failure *gitstatus.Failure
	poll := func(ctx context.Context) { commit, failure = s.Repository.Poll(ctx, spec) }
	s.poll = s.tasks.start(ctx, poll, func(valid bool) {
		if valid {
			s.source.Polled(commit, failure, time.Now())
			s.cancelUnwanted()
		}
	})
}

func (s *session) startRead(ctx context.Context, spec Spec) {
	var snapshot Snapshot
	var failure *gitstatus.Failure
	read := func(ctx context.Context) { snapshot, failure = s.Repository.Read(ctx, spec) }
	s.read = s.tasks.start(ctx, read, func(valid bool) {
		switch {
		case valid && failure != nil:
			s.source.Read(nil, failure, time.Now())
		case valid:
			s.snapshots = append(s.snapshots, snapshot)
			s.source.Read(snapshot.Revision(), nil, time.Now())
		case failure == nil:
			s.closeSnapshot(snapshot)
		}
	})
}

func (s *session) startJob(ctx context.Context, planned plan.Job) {
	j := &job{snapshot: s.snapshots[len(s.snapshots)-1], sampled: time.Now()}
	s.jobs[planned.Path] = j
	var result plan.Result
	run := func(ctx context.Context) {
		result = j.snapshot.Run(ctx, planned, func(message string) {
			previous := j.progress.Swap(&message)
			if previous == nil || *previous != message {
				s.Logger.Info("progress", "path", planned.Path, "message", message)
			}
		})
	}
	j.task = s.tasks.start(ctx, run, func(valid bool) {
		delete(s.jobs, planned.Path)
		if !valid {
			s.source.Stop(planned.Path, time.Now())
		}
		s.source.Done(planned.Path, result, time.Now())
	})
}

func (s *session) cancelUnwanted() {
	if !s.source.Polling() {
		s.poll.stop()
	}
	if !s.source.Reading() {
		s.read.stop()
	}
	for path, j := range s.jobs {
		if s.source.Stopping(path) {
			j.stop()
		}
	}
}

func (s *session) sampleProgress() {
	for path, j := range s.jobs {
		message := j.progress.Load()
		if message != nil && time.Since(j.sampled) >= progressInterval {
			j.sampled = time.Now()
			s.source.Progress(path, *message)
		}
	}
}

// closeSnapshots closes the snapshots that no job uses, apart from the newest keep snapshots.
func (s *session) closeSnapshots(keep int) {
	users := map[Snapshot][]string{}
	for path, j := range s.jobs {
		users[j.snapshot] = append(users[j.snapshot], path)
	}
	var open []Snapshot
	for i, snapshot := range s.snapshots {
		if len(users[snapshot]) > 0 || i >= len(s.snapshots)-keep {
			open = append(open, snapshot)
		} else {
			s.closeSnapshot(snapshot)
		}
	}
	s.snapshots = open
	if len(open) > maxSnapshots {
		for _, path := range users[open[0]] {
			s.source.Stop(path, time.Now())
		}
	}
}

// closeSnapshot does not block, because removing a large checkout takes seconds.
func (s *session) closeSnapshot(snapshot Snapshot) {
	s.closing.Go(func() {
		if err := snapshot.Close(); err != nil {
			s.Logger.Warn("removing a checkout failed", "name", s.Name, "error", err)
		}
	})
}
