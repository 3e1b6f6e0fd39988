package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/linux/diskhealth"
	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/process/tick"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
)

const (
	// floorBytes is the free space on the log's disk below which writes are restricted.
	floorBytes = diskpolicy.RaftFloor
	// refillMargin is what reserving space leaves free above the floor.
	refillMargin = 16 << 20
	// refillBackoff is the delay after reserving space has failed, as on a file system without fallocate.
	refillBackoff = time.Hour
	// checkInterval is how often free space is checked, and whether encryption at rest has begun.
	checkInterval = 500 * time.Millisecond
	// A sole member checks less often, up to maxCheckInterval, while its free space would last that long at
	// maxFillRate, in bytes per second.
	maxCheckInterval = 5 * time.Second
	maxFillRate      = 2 << 30
	holdsLog         = "the Raft log"
)

// diskReserve watches the log's disk, and keeps the space that the log and the snapshots reserve there. A leader that
// is low on space transfers leadership to a voter with space, or else restricts writes (admission.go). It also restricts
// writes if no quorum has space. A failed disk counts as one without space.
type diskReserve struct {
	replica   *Replica
	free      func() (uint64, error)   // free bytes; nil in memory
	lastFree  atomic.Uint64            // the last result of free
	full      atomic.Bool              // the local disk is below the floor
	shortage  atomic.Pointer[shortage] // nil unless this leader restricts writes
	health    *diskhealth.Monitor
	sidelined atomic.Bool
	// refillAfter delays the next attempt to reserve space after a failure. It belongs to run.
	refillAfter time.Time
}

func newDiskReserve(r *Replica) *diskReserve {
	m := &diskReserve{replica: r}
	m.health = diskhealth.New(new(diskhealth.Host), r.config.Logger, diskhealth.At(r.config.Dir, holdsLog))
	if !r.config.InMemory {
		m.free = func() (uint64, error) { return datadir.FreeBytes(r.config.Dir) }
	}
	return m
}

// CheckDiskSpace returns ErrDiskFull if a directory's disk is below the floor. Other writers to the log's
// disk use it to stop at the same point as the log.
func CheckDiskSpace(dir string) error {
	bytes, err := datadir.FreeBytes(dir)
	if err == nil && bytes < floorBytes {
		err = fmt.Errorf("%w: %d MiB are left on the disk of %s, and %d MiB are reserved for the Raft log; free space there",
			ErrDiskFull, bytes>>20, dir, floorBytes>>20)
	}
	return err
}

// left returns how many bytes the log can still store.
func (m *diskReserve) left() int64 {
	return m.replica.storage.logs.Reserved() + int64(m.lastFree.Load())
}

// refill reserves space for the log and the next snapshot, but never so much that writes would be restricted.
func (m *diskReserve) refill(free uint64) {
	s := m.replica.storage
	if s.files == nil || free < floorBytes+refillMargin || time.Now().Before(m.refillAfter) {
		return
	}
	surplus := int64(free - floorBytes - refillMargin)
	before := s.logs.Reserved()
	err := s.logs.Refill(surplus)
	if err == nil {
		err = s.files.Refill(surplus - max(0, s.logs.Reserved()-before))
	}
	if err != nil {
		m.replica.config.Logger.Warn("reserving disk space failed, so deletions may fail once the disk is full", "error", err)
		m.refillAfter = time.Now().Add(refillBackoff)
	}
}

// failure describes how the local disk has failed, or is empty.
func (m *diskReserve) failure() string {
	if err := m.health.Err(holdsLog); err != nil {
		return err.Error()
	}
	return ""
}

func (m *diskReserve) run(ctx context.Context) error {
	if m.free == nil {
		return nil
	}
	var testing sync.WaitGroup
	defer testing.Wait()
	if !m.replica.config.InMemory {
		testing.Go(func() { m.health.Run(ctx) })
	}
	for ctx.Err() == nil {
		changed, membersChanged := m.replica.leaders.change(), m.replica.membersChanged.Changed()
		again := time.NewTimer(tick.Until(nextCheck(m.check(ctx), len(m.replica.Members()))))
		select {
		case <-again.C:
		case <-changed: // this member may be the leader now
		case <-membersChanged:
		case <-m.health.Changed():
		case <-ctx.Done():
		}
		again.Stop()
	}
	return nil
}

// nextCheck returns the delay until free space is checked again.
func nextCheck(free uint64, members int) time.Duration {
	if members > 1 || free < floorBytes {
		return checkInterval
	}
	lasts := time.Duration((free-floorBytes)/maxFillRate) * time.Second
	return min(max(lasts, checkInterval), maxCheckInterval)
}

// check measures the local disk and, on the leader, queries the voters. It returns the free bytes, or 0.
func (m *diskReserve) check(ctx context.Context) uint64 {
	log := m.replica.config.Logger
	if m.failure() != "" {
		m.updateAdmission(ctx)
		m.sidelined.Store(m.anotherLeads(ctx))
		return 0
	}
	m.sidelined.Store(false)
	bytes, err := m.free()
	if err != nil {
		log.Warn("checking free disk space failed", "error", err)
		return 0
	}
	m.lastFree.Store(bytes)
	m.refill(bytes)
	full := bytes < floorBytes
	if m.full.Swap(full) != full {
		if full {
			log.Warn("too little free disk space for writes", "path", m.replica.config.Dir, "bytes", bytes, "floor", floorBytes)
		} else {
			log.Info("free disk space recovered", "path", m.replica.config.Dir, "bytes", bytes)
		}
	}
	m.updateAdmission(ctx)
	return bytes
}

// Sidelined reports whether this member's disk has failed, and a member with a working disk leads.
func (r *Replica) Sidelined() bool { return r.diskReserve.sidelined.Load() }

func (m *diskReserve) anotherLeads(ctx context.Context) bool {
	for _, status := range m.replica.fetchStatuses(ctx, m.replica.voters()) {
		if status.GetLeads() && status.GetDiskFailure() == "" {
			return true
		}
	}
	return false
}

// updateAdmission decides whether the leader restricts writes.
func (m *diskReserve) updateAdmission(ctx context.Context) {
	r := m.replica
	if !r.leaders.ready() {
		m.shortage.Store(nil)
		return
	}
	voters := r.voters()
	found := r.fetchStatuses(ctx, voters)
	fullVoters, target := assessDisks(r.config.ID, voters, found)
	if target != "" {
		err := r.transferLeadership(ctx, target)
		if err == nil {
			return
		}
		r.config.Logger.Warn("leadership transfer to a member with free disk space failed", "to", target, "error", err)
	}
	if len(fullVoters) == 0 {
		m.shortage.Store(nil)
		return
	}
	m.shortage.Store(shortageOf(fullVoters, found))
}

func shortageOf(fullVoters []string, found map[string]*clusterv1.StatusResponse) *shortage {
	for _, id := range fullVoters {
		if failure := found[id].GetDiskFailure(); failure != "" {
			return &shortage{reason: fmt.Sprintf("server %s cannot store writes, because %s", id, failure), failed: true}
		}
	}
	return &shortage{reason: fmt.Sprintf("less than %d MiB are left on the Raft log's disk of %s", floorBytes>>20, strings.Join(fullVoters, ", "))}
}

// assessDisks returns the voters whose full disks restrict writes, and a voter to transfer leadership to. A nil
// status means no response.
func assessDisks(leader string, voters []Member, found map[string]*clusterv1.StatusResponse) (fullVoters []string, target string) {
	var withSpace []string
	for _, v := range voters {
		switch status := found[v.ID]; {
		case status == nil:
		case status.GetDiskFull():
			fullVoters = append(fullVoters, v.ID)
		default:
			withSpace = append(withSpace, v.ID)
		}
	}
	slices.Sort(fullVoters)
	switch enough := len(withSpace) > len(voters)/2; {
	case !slices.Contains(fullVoters, leader):
		if enough {
			return nil, ""
		}
	case len(withSpace) > 0 && enough:
		return fullVoters, withSpace[0]
	}
	return fullVoters, ""
}

// isDiskFull reports whether the local or remote leader rejected a write for lack of space. No other proposal
// error has the code FailedPrecondition.
func isDiskFull(err error) bool {
	return errors.Is(err, ErrDiskFull) || status.Code(err) == codes.FailedPrecondition
}

// asDiskFull converts such an error to ErrDiskFull.
func asDiskFull(err error) error {
	if errors.Is(err, ErrDiskFull) {
		return err
	}
	return remoteDiskFullError(status.Convert(err).Message())
}

// remoteDiskFullError is ErrDiskFull with the leader's message.
type remoteDiskFullError string

func (e remoteDiskFullError) Error() string { return string(e) }
func (remoteDiskFullError) Unwrap() error   { return ErrDiskFull }
