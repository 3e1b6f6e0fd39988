package runner

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// stopTimeout is how long a cancelled task may take to return.
const stopTimeout = 2 * time.Minute

// errHung ends the process, because nothing else can stop a goroutine.
var errHung = errors.New("interrupted work did not stop: exiting, so that the container restarts")

// task is work in its own goroutine.
type task struct {
	ctx      context.Context
	cancel   context.CancelFunc
	stopped  time.Time
	returned atomic.Bool
	// conclude handles the result, in the session's goroutine. The result of a cancelled task is not valid.
	conclude func(valid bool)
}

// stop cancels a task, which may be nil.
func (t *task) stop() {
	if t != nil && t.stopped.IsZero() {
		t.stopped = time.Now()
		t.cancel()
	}
}

// tasks are the tasks that have not been concluded.
type tasks struct {
	all   map[*task]bool
	ended chan *task
}

func newTasks() tasks { return tasks{all: map[*task]bool{}, ended: make(chan *task)} }

func (ts tasks) start(ctx context.Context, work func(context.Context), conclude func(valid bool)) *task {
	t := &task{conclude: conclude}
	t.ctx, t.cancel = context.WithCancel(ctx)
	ts.all[t] = true
	go func() {
		work(t.ctx)
		t.returned.Store(true)
		ts.ended <- t // Each session ends with stopAll, which receives this.
	}()
	return t
}

func (ts tasks) finish(t *task) {
	delete(ts.all, t)
	t.conclude(t.ctx.Err() == nil)
	t.conclude = nil // It holds the result's memory.
	t.cancel()
}

// collect finishes the tasks that have ended, without waiting.
func (ts tasks) collect() {
	for {
		select {
		case t := <-ts.ended:
			ts.finish(t)
		default:
			return
		}
	}
}

func (ts tasks) checkHung() error {
	for t := range ts.all {
		if !t.stopped.IsZero() && time.Since(t.stopped) > stopTimeout && !t.returned.Load() {
			return errHung
		}
	}
	return nil
}

func (ts tasks) stopAll() error {
	for t := range ts.all {
		t.stop()
	}
	timeout := time.After(stopTimeout)
	for len(ts.all) > 0 {
		select {
		case t := <-ts.ended:
			ts.finish(t)
		case <-timeout:
			return errHung
		}
	}
	return nil
}
