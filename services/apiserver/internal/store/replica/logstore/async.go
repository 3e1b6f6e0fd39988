package logstore

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

// diskFullRetry is the delay before retrying a write that failed on a full disk.
const diskFullRetry = 100 * time.Millisecond

// asyncLog lets a leader replicate entries in parallel with its own disk write (Ongaro's thesis, 10.2.1).
// Raft considers an entry stored once StoreLogs returns, so it may commit an entry that is only on one
// follower's disk. That commit stays invisible: the FSM waits for the local write, and the commit index sent
// to followers is capped at the durable index.
//
// Only a leader's commands are written asynchronously. A follower's entries, and entries that Raft acts on
// itself, such as configurations, are written synchronously after everything before them.
type asyncLog struct {
	backend

	mu      sync.Mutex
	leads   func() bool // true on a leader with followers
	pending []*raft.Log // contiguous entries not yet on disk
	writing bool        // a goroutine is writing pending
	closed  bool
	err     error         // error of the last background write
	changed chan struct{} // closed when any field above changes
}

func newAsyncLog(log backend) *asyncLog {
	return &asyncLog{backend: log, leads: func() bool { return false }, changed: make(chan struct{})}
}

// EnableAsync allows asynchronous appends whenever leads returns true.
func (a *asyncLog) EnableAsync(leads func() bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.leads = leads
}

// StoreLog appends an entry.
func (a *asyncLog) StoreLog(log *raft.Log) error { return a.StoreLogs([]*raft.Log{log}) }

// StoreLogs appends entries. A leader's commands may not be on disk yet when it returns.
func (a *asyncLog) StoreLogs(logs []*raft.Log) error {
	if allCommands(logs) && a.enqueue(logs) {
		return nil
	}
	if err := a.flush(); err != nil {
		return err
	}
	return a.backend.StoreLogs(logs)
}

func allCommands(logs []*raft.Log) bool {
	return !slices.ContainsFunc(logs, func(log *raft.Log) bool { return log.Type != raft.LogCommand })
}

// enqueue queues entries for the background writer, if asynchronous appends are allowed.
func (a *asyncLog) enqueue(logs []*raft.Log) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.leads() || a.closed || a.err != nil {
		return false
	}
	a.pending = append(a.pending, logs...)
	failpoint.Hit("replica/log/ahead")
	if !a.writing {
		a.writing = true
		go a.write()
	}
	return true
}

// write drains pending to disk.
func (a *asyncLog) write() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for len(a.pending) > 0 {
		logs := a.pending
		a.mu.Unlock()
		err := a.backend.StoreLogs(logs)
		a.mu.Lock()
		a.err = err
		if err == nil {
			a.pending = a.pending[len(logs):]
		}
		a.notify()
		if err == nil {
			continue
		}
		if !errors.Is(err, datadir.ErrDiskFull) || a.closed {
			break
		}
		a.mu.Unlock()
		time.Sleep(diskFullRetry)
		a.mu.Lock()
	}
	a.writing = false
	a.notify()
}

// notify wakes all waiters. The caller holds mu.
func (a *asyncLog) notify() {
	close(a.changed)
	a.changed = make(chan struct{})
}

// isPending reports whether an entry is not yet on disk. The caller holds mu.
func (a *asyncLog) isPending(index uint64) bool {
	return len(a.pending) > 0 && index >= a.pending[0].Index
}

// flush waits until the entries pending now are on disk. It fails on any write error, even a temporary one.
func (a *asyncLog) flush() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.pending) == 0 {
		return nil
	}
	return a.wait(a.pending[len(a.pending)-1].Index, func() bool { return a.err != nil })
}

// WaitDurable waits until the entries up to index are on disk. It fails if this process will never write
// them.
func (a *asyncLog) WaitDurable(index uint64) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.wait(index, func() bool { return a.err != nil && (a.closed || !errors.Is(a.err, datadir.ErrDiskFull)) })
}

// wait blocks until the entries up to index are on disk or failed returns true. The caller holds mu.
func (a *asyncLog) wait(index uint64, failed func() bool) error {
	for a.isPending(index) {
		if failed() {
			return a.err
		}
		a.sleep()
	}
	return nil
}

// sleep releases mu until the next change.
func (a *asyncLog) sleep() {
	changed := a.changed
	a.mu.Unlock()
	<-changed
	a.mu.Lock()
}

// DurableIndex returns the last index that is on disk, capped at index.
func (a *asyncLog) DurableIndex(index uint64) uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.isPending(index) {
		return a.pending[0].Index - 1
	}
	return index
}

// GetLog reads an entry. A former leader reads entries to acknowledge them, so it only gets entries that are
// on disk.
func (a *asyncLog) GetLog(index uint64, log *raft.Log) error {
	if found, err := a.find(index, log); found || err != nil {
		return err
	}
	return a.backend.GetLog(index, log)
}

// find reads a pending entry on the leader. On any other member it waits until the entry is on disk.
func (a *asyncLog) find(index uint64, log *raft.Log) (bool, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case !a.isPending(index):
		return false, nil
	case !a.leads():
		return false, a.wait(index, func() bool { return a.err != nil })
	case index-a.pending[0].Index >= uint64(len(a.pending)):
		return false, nil
	}
	*log = *a.pending[index-a.pending[0].Index]
	return true, nil
}

// DeleteRange removes entries.
func (a *asyncLog) DeleteRange(min, max uint64) error {
	if err := a.flush(); err != nil {
		return err
	}
	return a.backend.DeleteRange(min, max)
}

// StopWrites stops retrying on a full disk, waits for the background writer, and disables asynchronous
// appends.
func (a *asyncLog) StopWrites() error {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.closed = true
	a.notify()
	for a.writing {
		a.sleep()
	}
	return nil
}

// FirstOnDisk returns the index of the first entry on disk, or 0.
func (a *asyncLog) FirstOnDisk() uint64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.closed { // raft-wal must not be called while it closes
		return 0
	}
	first, _ := a.FirstIndex() // fails only when closed
	return first
}

// Contains reports whether a committed entry is on disk, in the log or compacted.
func (a *asyncLog) Contains(index, term uint64) bool {
	if index < a.FirstOnDisk() {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	var entry raft.Log
	return !a.closed && a.backend.GetLog(index, &entry) == nil && entry.Term == term
}
