package diskhealth

import (
	"errors"
	"syscall"
	"time"
)

// The schedule, in rounds.
const (
	// A test hangs once its disk has made no progress for idleRounds, or in any case after maxRounds.
	idleRounds = int(30 * time.Second / interval)
	maxRounds  = int(5 * time.Minute / interval)
	// writeRounds is the time between two writes to a healthy disk.
	writeRounds = int(15 * time.Minute / interval)
	// copyOnWriteRounds replaces writeRounds where a small write rewrites trees of metadata.
	copyOnWriteRounds = int(3 * time.Hour / interval)
)

// Depth is how far a test goes. Each depth includes the one before.
type Depth int

const (
	// Look checks the flags of the mount.
	Look Depth = iota
	// Read opens the test file for writing, writes no bytes, and reads a block past the page cache.
	Read
	// Write overwrites that block, and syncs it.
	Write
)

// Disk identifies the device of a file system.
type Disk struct {
	// ID is the device number, or 0 if it is unknown.
	ID uint64
	// Name is the block device, such as /dev/sda1. It may be empty.
	Name        string
	CopyOnWrite bool
}

// Activity has a block device's numbers of completed and outstanding requests.
type Activity struct{ Reads, Writes, PendingReads, PendingWrites uint64 }

// watch is the state of one directory. It has no clock and does no I/O.
type watch struct {
	Directory
	path string
	disk Disk
	// cause is why the disk counts as failed.
	cause error
	// doubt is the error of the last test, which the next test must confirm.
	doubt error

	running bool
	// waited is for how many rounds the test has run, and idle in how many of the last the disk made no progress.
	waited, idle int
	activity     Activity

	// written is true once this disk was written to, sinceWrite rounds ago.
	written    bool
	sinceWrite int
	// suspected requests a write, which waits for suspectRounds. That backoff bounds the writes for errors that recur.
	suspected     bool
	suspectRounds int
}

// begin returns the depth of the next test. owner is true for the first directory on a disk.
func (w *watch) begin(owner bool, now Activity) Depth {
	// A device can serve reads from a cache while its writes hang.
	if w.activity.PendingWrites > 0 && now.PendingWrites > 0 && now.Writes == w.activity.Writes {
		w.suspected = true
	}
	w.activity = now
	w.running = true
	w.sinceWrite++
	rounds := writeRounds
	if w.disk.CopyOnWrite {
		rounds = copyOnWriteRounds
	}
	switch {
	case w.cause != nil || w.doubt != nil:
		return Write
	case !owner || w.disk.ID == 0:
		return Look
	case w.suspected && w.sinceWrite > w.suspectRounds:
		w.suspectRounds = min(2*w.suspectRounds+1, rounds)
		return Write
	case !w.written || w.sinceWrite > rounds:
		w.suspectRounds = 0
		return Write
	}
	return Read
}

// end records the result of a test, and returns why the disk counts as failed, or nil.
func (w *watch) end(depth Depth, disk Disk, err error) (cause error) {
	w.running = false
	w.waited = 0
	w.idle = 0
	if depth == Write {
		w.written = true
		w.sinceWrite = 0
		w.suspected = false
	}
	confirmed := w.doubt != nil || w.cause != nil || errors.Is(err, syscall.EROFS)
	w.doubt = nil
	if disk != w.disk && (disk.ID != 0 || !IsFailure(err)) { // A failed disk may no longer say which it is.
		w.disk = disk
		w.written = false
	}
	switch {
	case !IsFailure(err):
		return nil
	case confirmed:
		return err
	}
	w.doubt = err
	return nil
}

// stillRunning records a round in which the test has not returned, and returns why the disk counts as failed, or nil.
func (w *watch) stillRunning(now Activity) (cause error) {
	// Reads explain the wait only if they queue, and no write is stuck. A frozen file system can still be read.
	busyReading := now.Reads != w.activity.Reads && now.PendingReads > 0 && now.PendingWrites == 0
	progress := now.Writes != w.activity.Writes || busyReading
	w.activity = now
	w.waited++
	w.idle++
	if progress {
		w.idle = 0
	}
	if w.cause == nil && w.path != "" && (w.idle >= idleRounds || w.waited >= maxRounds) {
		return ErrHung
	}
	return w.cause
}
