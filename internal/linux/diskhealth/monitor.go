// Package diskhealth finds disks that are read-only, return errors or hang. A full or slow disk has not failed.
//
// Only a write proves that a disk works, but writes wear out flash memory. A Monitor therefore writes rarely, and in
// between makes the system calls of a write without writing.
package diskhealth

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/process/tick"
	"github.com/musterhq/muster/internal/process/wait"
)

// interval is the duration of a round. Deadlines count rounds, so a suspended process or machine misses none.
const interval = 5 * time.Second

// Directory is a directory whose disk is tested.
type Directory struct {
	// Holds names the content in messages, such as "the local volumes".
	Holds string
	// Path returns the path, or "" while it is unknown. It may block, and is never called concurrently.
	Path func(context.Context) string
}

// At returns a Directory whose path is known.
func At(path, holds string) Directory {
	return Directory{Holds: holds, Path: func(context.Context) string { return path }}
}

// Tester accesses the disks. Host is the real implementation. Its methods are called concurrently.
type Tester interface {
	// Test returns the disk that holds a directory, and the error of a test. It may block forever.
	Test(dir string, depth Depth) (Disk, error)
	// Activity returns the counters of a disk without accessing it, or zero values.
	Activity(Disk) Activity
	// Clean removes what Test has left in a directory. It may block forever.
	Clean(dir string)
}

// Monitor tests the disks of some directories. Of the directories on one disk, only the first gets a file.
// Its methods are safe for concurrent use.
type Monitor struct {
	tester  Tester
	logger  *slog.Logger
	changed chan struct{}
	suspect atomic.Bool

	mu      sync.Mutex
	watches []*watch
}

// New returns a Monitor, which reports no failure before Run.
func New(tester Tester, logger *slog.Logger, dirs ...Directory) *Monitor {
	m := &Monitor{tester: tester, logger: logger, changed: make(chan struct{}, 1)}
	for _, dir := range dirs {
		m.watches = append(m.watches, &watch{Directory: dir})
	}
	return m
}

// Run tests the disks until ctx ends. It abandons a test that hangs, because nothing can interrupt its system call.
func (m *Monitor) Run(ctx context.Context) {
	defer m.clean()
	for {
		m.round(ctx)
		if !tick.Wait(ctx, interval) {
			return
		}
	}
}

// Changed is signalled when a disk fails or recovers. It has one receiver.
func (m *Monitor) Changed() <-chan struct{} { return m.changed }

// Suspect makes the next round write to all disks, if err is an error of a failed disk.
func (m *Monitor) Suspect(err error) {
	if IsFailure(err) {
		m.suspect.Store(true)
	}
}

// Failures returns one failure for each failed disk.
func (m *Monitor) Failures() []Failure {
	m.mu.Lock()
	defer m.mu.Unlock()
	var all []Failure
	for _, w := range m.watches {
		owner := m.owner(w)
		if w.cause == nil || (owner != w && owner.cause != nil) {
			continue
		}
		all = append(all, m.failure(w))
	}
	return all
}

// Err returns the Failure of the disk of the directory that holds something, or nil.
func (m *Monitor) Err(holds string) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.watches[slices.IndexFunc(m.watches, func(w *watch) bool { return w.Holds == holds })]
	for _, tested := range []*watch{m.owner(w), w} {
		if tested.cause != nil {
			return m.failure(tested)
		}
	}
	return nil
}

func (m *Monitor) failure(of *watch) Failure {
	f := Failure{Device: of.disk.Name, Path: of.path, Cause: of.cause}
	for _, w := range m.watches {
		if w == of || m.owner(w) == of {
			f.Holds = append(f.Holds, w.Holds)
		}
	}
	return f
}

// owner returns the first directory on the disk of a directory.
func (m *Monitor) owner(of *watch) *watch {
	if of.disk.ID == 0 {
		return of
	}
	return m.watches[slices.IndexFunc(m.watches, func(w *watch) bool { return w.disk.ID == of.disk.ID })]
}

// round starts a test of each directory whose last test has returned.
func (m *Monitor) round(ctx context.Context) {
	suspected := m.suspect.Swap(false)
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, w := range m.watches {
		if suspected {
			w.suspected = true
		}
		owner := m.owner(w) == w
		var activity Activity
		if owner || w.running {
			activity = m.tester.Activity(w.disk)
		}
		if w.running {
			m.setCause(w, w.stillRunning(activity))
			continue
		}
		depth := w.begin(owner, activity)
		go m.test(ctx, w, depth)
	}
}

func (m *Monitor) test(ctx context.Context, w *watch, depth Depth) {
	path := w.Path(ctx)
	m.mu.Lock()
	w.path = path
	m.mu.Unlock()
	var disk Disk
	var err error
	if path != "" {
		disk, err = m.tester.Test(path, depth)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.setCause(w, w.end(depth, disk, err))
}

func (m *Monitor) setCause(w *watch, cause error) {
	was := w.cause
	w.cause = cause
	if (was == nil) == (cause == nil) {
		return
	}
	wait.Notify(m.changed)
	// The log may be on the disk that hangs, so it is not written under the lock.
	if cause != nil {
		go m.logger.Error("a disk has failed", "path", w.path, "error", m.failure(w).Error())
	} else {
		go m.logger.Info("a failed disk works again", "path", w.path)
	}
}

// clean removes the test files. It waits only briefly, because a disk may have begun to hang.
func (m *Monitor) clean() {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	m.mu.Lock()
	var dirs []string
	for _, w := range m.watches {
		if w.path != "" && w.cause == nil && w.waited == 0 {
			dirs = append(dirs, w.path)
		}
	}
	m.mu.Unlock()
	go func() {
		defer cancel()
		for _, dir := range dirs {
			m.tester.Clean(dir)
		}
	}()
	<-ctx.Done()
}
