package space

import (
	"errors"
	"fmt"

	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/model/volumebinding"
)

const (
	// metadataSpace is what a capture that needs almost no space may use of a disk that is already short,
	// so that the disk's volumes can still be backed up and moved.
	metadataSpace = 64 << 20
	// ample is the free space at which an overcommitted disk keeps its cache and takes snapshots.
	ample = 10 << 30
)

// Kind says which space a request may use.
type Kind int

const (
	// Capture data borrows the space that volumes have not used yet.
	Capture Kind = iota
	// Journal data makes a copy grow, so it gets no space below the eviction threshold. If the disk is large enough
	// for its volumes but not also for its copies, a journal leaves the volumes' space free. Otherwise it borrows.
	Journal
	// Snapshot data stays and cannot be recreated, so it uses only space that no volume was granted. An
	// overcommitted disk has none. There it leaves ample space, and enough for any one volume to grow to its size.
	Snapshot
	// Volume data fills a volume, and leaves the other volumes' space free. On an overcommitted disk that is
	// impossible, and rejecting the data would stop restores, so it only leaves a margin.
	Volume
	// Copy is the first copy of another node's volume. It is like Volume, but was granted nothing on this node.
	Copy
	// Spare data enters the trash. It evicts nothing from the trash, and stays above the floor at which the trash gives way.
	Spare
)

// Request describes data that is about to be written.
type Request struct {
	Kind Kind
	// Handle names the volume that data of the kinds Volume and Copy belongs to.
	Handle string
	// Optional is true for data that the node can do without, such as an optional standby. It gives way to everything but the cache.
	Optional bool
	// Bytes is the expected size, or 0. It only lets a hopeless request fail early.
	Bytes int64
	// Paths are the files or directories that receive the data. If the lease is revoked, their files are
	// truncated, so they must have no hard links to other data.
	Paths []string
}

// captureFloor returns the free space at which a capture is deleted.
func captureFloor(available, capacity, reserve, need int64) int64 {
	floor := max(reserve, diskpolicy.VolumeCopyFloor(capacity))
	if need > 0 {
		return floor
	}
	return min(floor, max(available-metadataSpace, available/2))
}

// mayCache reports whether a cache may stay. free is the space above the eviction threshold.
//
// Most nodes without quotas are overcommitted, and without its cache such a node would copy each busy volume
// in full for each standby update.
func mayCache(free, promised, cached int64) bool {
	overcommitted := free+cached < promised
	return free >= promised || (overcommitted && free >= ample)
}

var (
	// ErrNoSpace is matched by every Shortage.
	ErrNoSpace = errors.New("not enough free disk space")
	// ErrStarting means that the node's volumes are not known yet.
	ErrStarting = errors.New("the agent is still starting")
)

// Shortage is the error for data that does not fit.
type Shortage struct {
	// Detail says how much space is missing, and what to do.
	Detail string
}

func (s *Shortage) Error() string { return ErrNoSpace.Error() + ": " + s.Detail }

// Is matches ErrNoSpace.
func (s *Shortage) Is(target error) bool { return target == ErrNoSpace }

const advice = "Free or add disk space, delete snapshots, or move a volume to another node"

// balance compares a disk's free space with what must stay free.
type balance struct {
	dir string
	// need is the size of the data, or 0 if it is unknown or already written.
	need, available int64
	// floor is for the eviction threshold or the margin, and promised is for volumes.
	floor, promised int64
}

func (b balance) missing() int64 { return b.need + b.floor + b.promised - b.available }

func (b balance) err() error {
	if b.missing() <= 0 {
		return nil
	}
	detail := fmt.Sprintf("at least %s more must be free in %s.", roundUp(b.missing()), b.dir)
	if b.need > 0 {
		detail += fmt.Sprintf(" The copy needs %s.", roundUp(b.need))
	}
	detail += fmt.Sprintf(" The disk has %s free", volumebinding.Bytes(b.available>>20<<20))
	switch {
	case b.promised > 0 && b.floor > 0:
		detail += fmt.Sprintf(", keeps %s for its volumes to grow, and %s for running pods", roundUp(b.promised), roundUp(b.floor))
	case b.promised > 0:
		detail += fmt.Sprintf(", and keeps %s for its volumes to grow", roundUp(b.promised))
	case b.floor > 0:
		detail += fmt.Sprintf(", and keeps %s for running pods", roundUp(b.floor))
	}
	return &Shortage{detail + ". " + advice}
}

// revoked returns the error for data that was deleted because the free space fell below floor.
func revoked(dir string, floor int64) error {
	const format = "the copy was deleted to leave space for running pods, because less than %s was free in %s. %s"
	return &Shortage{fmt.Sprintf(format, roundUp(floor), dir, advice)}
}

func roundUp(bytes int64) string { return volumebinding.Bytes((bytes + 1<<20 - 1) >> 20 << 20) }
