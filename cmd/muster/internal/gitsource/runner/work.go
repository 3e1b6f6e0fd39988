package runner

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/gitsource/plan"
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

func (t *term) start(ctx context.Context, work plan.Work) {
	if work.Poll {
		t.startPoll(ctx, t.spec)
	}
	if work.Read {
		t.startRead(ctx, t.spec)
	}
	for _, planned := range work.Jobs {
		t.startJob(ctx, planned)
	}
}

func (t *term) startPoll(ctx context.Context, spec Spec) {
	var commit string
	var failure *gitstatus.Failure
	poll := func(ctx context.Context) { commit, failure = t.Repository.Poll(ctx, spec) }
	t.poll = t.tasks.start(ctx, poll, func(valid bool) {
		if valid {
			t.source.Polled(commit, failure, time.Now())
			t.cancelUnwanted()
		}
	})
}

func (t *term) startRead(ctx context.Context, spec Spec) {
	var snapshot Snapshot
	var failure *gitstatus.Failure
	read := func(ctx context.Context) { snapshot, failure = t.Repository.Read(ctx, spec) }
	t.read = t.tasks.start(ctx, read, func(valid bool) {
		switch {
		case valid && failure != nil:
			t.source.Read(nil, failure, time.Now())
		case valid:
			t.snapshots = append(t.snapshots, snapshot)
			t.source.Read(snapshot.Revision(), nil, time.Now())
		case failure == nil:
			t.closeSnapshot(snapshot)
		}
	})
}

func (t *term) startJob(ctx context.Context, planned plan.Job) {
	j := &job{snapshot: t.snapshots[len(t.snapshots)-1], sampled: time.Now()}
	t.jobs[planned.Path] = j
	var result plan.Result
	run := func(ctx context.Context) {
		result = j.snapshot.Run(ctx, planned, func(message string) {
			previous := j.progress.Swap(&message)
			if previous == nil || *previous != message {
				t.Logger.Info("progress", "path", planned.Path, "message", message)
			}
		})
	}
	j.task = t.tasks.start(ctx, run, func(valid bool) {
		delete(t.jobs, planned.Path)
		if !valid {
			t.source.Stop(planned.Path, time.Now())
		}
		t.source.Done(planned.Path, result, time.Now())
	})
}

func (t *term) cancelUnwanted() {
	if !t.source.Polling() {
		t.poll.stop()
	}
	if !t.source.Reading() {
		t.read.stop()
	}
	for path, j := range t.jobs {
		if t.source.Stopping(path) {
			j.stop()
		}
	}
}

func (t *term) sampleProgress() {
	for path, j := range t.jobs {
		message := j.progress.Load()
		if message != nil && time.Since(j.sampled) >= progressInterval {
			j.sampled = time.Now()
			t.source.Progress(path, *message)
		}
	}
}

// closeSnapshots closes the snapshots that no job uses, apart from the newest keep snapshots.
func (t *term) closeSnapshots(keep int) {
	users := map[Snapshot][]string{}
	for path, j := range t.jobs {
		users[j.snapshot] = append(users[j.snapshot], path)
	}
	var open []Snapshot
	for i, snapshot := range t.snapshots {
		if len(users[snapshot]) > 0 || i >= len(t.snapshots)-keep {
			open = append(open, snapshot)
		} else {
			t.closeSnapshot(snapshot)
		}
	}
	t.snapshots = open
	if len(open) > maxSnapshots {
		for _, path := range users[open[0]] {
			t.source.Stop(path, time.Now())
		}
	}
}

// closeSnapshot does not block, because removing a large checkout takes seconds.
func (t *term) closeSnapshot(snapshot Snapshot) {
	t.closing.Go(func() {
		if err := snapshot.Close(); err != nil {
			t.Logger.Warn("removing a checkout failed", "name", t.Name, "error", err)
		}
	})
}
