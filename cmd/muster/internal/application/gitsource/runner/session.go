package runner

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"time"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource/plan"
	"github.com/musterhq/muster/internal/model/gitstatus"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// pausePerTarget follows each write of the status, so that a large status is written in batches.
	pausePerTarget = 200 * time.Microsecond
	// progressInterval limits the writes for progress messages.
	progressInterval = 2 * time.Second
	// shutdownTimeout limits the last write of a terminating runner.
	shutdownTimeout = 3 * time.Second
)

// session is a period in which this runner is the only writer of the status. One goroutine owns all fields.
type session struct {
	*runner
	source *plan.Source
	spec   Spec
	// written is the last status of this session.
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

func newSession(r *runner, source *plan.Source) *session {
	return &session{runner: r, source: source, tasks: newTasks(), jobs: map[string]*job{}}
}

func (s *session) run(ctx context.Context) error {
	err := s.loop(ctx)
	if errors.Is(err, errHung) {
		return err
	}
	s.source.StopAll(time.Now())
	if err := s.tasks.stopAll(); err != nil {
		return err
	}
	s.closeSnapshots(0)
	defer s.closing.Wait()
	if ctx.Err() == nil || s.written.Runner == "" {
		return err
	}
	// This write tells an orderly stop from a crash.
	shutdown, cancel := context.WithTimeout(context.WithoutCancel(ctx), shutdownTimeout)
	defer cancel()
	if errors.Is(s.flush(shutdown), errOverwritten) {
		return errors.Join(err, s.correct(shutdown, s.source.Status()))
	}
	return err
}

func (s *session) loop(ctx context.Context) error {
	if err := s.persist(ctx, s.configure); err != nil {
		return err
	}
	for ctx.Err() == nil {
		wake, err := s.step(ctx)
		if err != nil {
			return err
		}
		if err := s.await(ctx, wake); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (s *session) configure(ctx context.Context) error {
	spec, input, err := s.readInput(ctx)
	if err != nil {
		return err
	}
	s.spec = spec
	s.source.Configure(input, time.Now())
	s.cancelUnwanted()
	return nil
}

// step decides, stores the status, and only then acts. It returns the time of the next step.
func (s *session) step(ctx context.Context) (time.Time, error) {
	s.tasks.collect()
	s.closeSnapshots(1)
	s.sampleProgress()
	work := s.source.Next(time.Now())
	s.cancelUnwanted()
	before := s.stored
	if err := s.flush(ctx); err != nil {
		return time.Time{}, err
	}
	s.start(ctx, work)
	s.useIdleTime(ctx)
	if s.stored != before && !work.Poll {
		wait.Sleep(ctx, time.Duration(len(s.written.Targets))*pausePerTarget)
	}
	return work.Wake, s.tasks.checkHung()
}

func (s *session) await(ctx context.Context, wake time.Time) error {
	delay := min(time.Until(wake), time.Until(s.written.Heartbeat.Add(gitstatus.HeartbeatInterval)))
	if len(s.jobs) > 0 {
		delay = min(delay, progressInterval)
	}
	timer := time.NewTimer(delay)
	defer timer.Stop()
	select {
	case <-ctx.Done():
	case <-timer.C:
	case ended := <-s.tasks.ended:
		s.tasks.finish(ended)
	case <-s.inputChanged:
		return s.persist(ctx, s.configure)
	case <-s.statusChanged:
		return s.persist(ctx, s.verify)
	}
	return nil
}

// flush stores the status if it has changed, or if a heartbeat is due.
func (s *session) flush(ctx context.Context) error {
	status := s.source.Status()
	status.Runner = s.Pod
	status.Version = s.Version
	status.Heartbeat = s.written.Heartbeat
	if time.Since(status.Heartbeat) < gitstatus.HeartbeatInterval && reflect.DeepEqual(status, s.written) {
		return nil
	}
	status.Heartbeat = time.Now().UTC().Truncate(time.Second)
	if err := s.persist(ctx, func(ctx context.Context) error { return s.store(ctx, status) }); err != nil {
		return err
	}
	logChanges(s.Logger, s.Name, s.written, status)
	s.written = status
	return nil
}

func (s *session) useIdleTime(ctx context.Context) {
	idle := s.source.Idle()
	if idle && !s.wasIdle && s.OnIdle != nil {
		s.OnIdle()
	}
	s.wasIdle = idle
	if !idle || time.Since(s.versionChecked) < gitstatus.HeartbeatInterval {
		return
	}
	s.versionChecked = time.Now()
	if err := s.replaceIfOutdated(ctx); err != nil {
		s.Logger.Warn("upgrade check failed", "pod", s.Pod, "error", err)
	}
}
