package runner

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/gitsource/plan"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// pausePerTarget follows each write of the status, so that a large status is written in batches.
	pausePerTarget = 200 * time.Microsecond
	// progressInterval limits the writes for progress messages.
	progressInterval = 2 * time.Second
	// farewellTimeout limits the last write of a terminating runner.
	farewellTimeout = 3 * time.Second
)

// term is a period in which this runner is the only writer of the status. One goroutine owns all fields.
type term struct {
	*runner
	source *plan.Source
	spec   Spec
	// written is the last status of this term.
	written gitstatus.Status

	tasks      tasks
	poll, read *task
	jobs       map[string]*job
	// snapshots ends with the current one. Older snapshots remain while jobs use them.
	snapshots []Snapshot
	closing   sync.WaitGroup

	wasIdle        bool
	versionChecked time.Time
}

func newTerm(r *runner, source *plan.Source) *term {
	return &term{runner: r, source: source, tasks: newTasks(), jobs: map[string]*job{}}
}

func (t *term) run(ctx context.Context) error {
	err := t.loop(ctx)
	if errors.Is(err, errHung) {
		return err
	}
	t.source.StopAll(time.Now())
	if err := t.tasks.stopAll(); err != nil {
		return err
	}
	t.closeSnapshots(0)
	defer t.closing.Wait()
	if ctx.Err() == nil || t.written.Runner == "" {
		return err
	}
	// This write tells an orderly stop from a crash.
	farewell, cancel := context.WithTimeout(context.WithoutCancel(ctx), farewellTimeout)
	defer cancel()
	if errors.Is(t.flush(farewell), errOverwritten) {
		return errors.Join(err, t.correct(farewell, t.source.Status()))
	}
	return err
}

func (t *term) loop(ctx context.Context) error {
	if err := t.persist(ctx, t.configure); err != nil {
		return err
	}
	for ctx.Err() == nil {
		wake, err := t.step(ctx)
		if err != nil {
			return err
		}
		if err := t.await(ctx, wake); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (t *term) configure(ctx context.Context) error {
	spec, input, err := t.readInput(ctx)
	if err != nil {
		return err
	}
	t.spec = spec
	t.source.Configure(input, time.Now())
	t.cancelUnwanted()
	return nil
}

// step decides, stores the status, and only then acts. It returns the time of the next step.
func (t *term) step(ctx context.Context) (time.Time, error) {
	t.tasks.collect()
	t.closeSnapshots(1)
	t.sampleProgress()
	work := t.source.Next(time.Now())
	t.cancelUnwanted()
	before := t.stored
	if err := t.flush(ctx); err != nil {
		return time.Time{}, err
	}
	t.start(ctx, work)
	t.useIdleTime(ctx)
	if t.stored != before && !work.Poll {
		wait.Sleep(ctx, time.Duration(len(t.written.Targets))*pausePerTarget)
	}
	return work.Wake, t.tasks.checkHung()
}

func (t *term) await(ctx context.Context, wake time.Time) error {
	delay := min(time.Until(wake), time.Until(t.written.Heartbeat.Add(gitstatus.HeartbeatInterval)))
	if len(t.jobs) > 0 {
		delay = min(delay, progressInterval)
	}
	timer := time.NewTimer(delay)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	case ended := <-t.tasks.ended:
		t.tasks.finish(ended)
	case <-t.inputChanged:
		return t.persist(ctx, t.configure)
	case <-t.statusChanged:
		return t.persist(ctx, t.verify)
	}
	return nil
}

// flush stores the status if it has changed, or if a heartbeat is due.
func (t *term) flush(ctx context.Context) error {
	status := t.source.Status()
	status.Runner = t.Pod
	status.Version = t.Version
	status.Heartbeat = t.written.Heartbeat
	if time.Since(status.Heartbeat) < gitstatus.HeartbeatInterval && reflect.DeepEqual(status, t.written) {
		return nil
	}
	status.Heartbeat = time.Now().UTC().Truncate(time.Second)
	if err := t.persist(ctx, func(ctx context.Context) error { return t.store(ctx, status) }); err != nil {
		return err
	}
	logChanges(t.Logger, t.Name, t.written, status)
	t.written = status
	return nil
}

func (t *term) useIdleTime(ctx context.Context) {
	idle := t.source.Idle()
	if idle && !t.wasIdle && t.OnIdle != nil {
		t.OnIdle()
	}
	t.wasIdle = idle
	if !idle || time.Since(t.versionChecked) < gitstatus.HeartbeatInterval {
		return
	}
	t.versionChecked = time.Now()
	if err := t.replaceIfOutdated(ctx); err != nil {
		t.Logger.Warn("upgrade check failed", "pod", t.Pod, "error", err)
	}
}
