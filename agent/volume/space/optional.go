package space

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/musterhq/muster/internal/model/diskpolicy"
)

// demandLasts is how long the space that optional copies have given up stays free for the request that lacked it.
const demandLasts = 10 * time.Minute

// demand is the space that a request has lacked, and that optional copies could provide.
type demand struct {
	// bytes is 0 once Surplus has named copies for them.
	bytes int64
	until time.Time
}

func (k *Keeper) optionalCopies() []Grant {
	return slices.DeleteFunc(k.cfg.Copies(), func(g Grant) bool { return !g.Optional })
}

// lent returns how many bytes the optional copies take.
func (k *Keeper) lent(ctx context.Context) (sum int64) {
	for _, used := range k.measure(ctx, k.optionalCopies(), false) {
		sum += used.bytes
	}
	return sum
}

// restrictOptional raises the floor of a lease for an optional copy. The cache counts as free, but stays. The copy may
// borrow promised space, because it is given up when the volumes grow into it.
func (l *Lease) restrictOptional(capacity int64) error {
	k := l.keeper
	l.strict = false
	if l.request.Kind == Capture {
		// A shadow that exists, or shares its blocks, needs almost no space.
		if l.request.Bytes > 0 {
			l.floor = max(l.floor, diskpolicy.OptionalStandbyFloor(capacity, l.reserve))
		}
		return nil
	}
	if l.request.Kind == Journal {
		l.floor = max(l.floor, diskpolicy.OptionalStandbyFloor(capacity, l.reserve)-k.cache.Size())
		return nil
	}
	l.floor = max(l.floor, diskpolicy.NewStandbyFloor(capacity, l.reserve)-k.cache.Size())
	k.mu.Lock()
	defer k.mu.Unlock()
	if time.Now().Before(k.demand.until) {
		return &Shortage{"the node keeps its free space for a restore, a move, a snapshot or a requested standby"}
	}
	return nil
}

// noteDemand makes optional copies give way to the next attempt of a request that a user has made. Captures and spare
// copies are repeated forever, and would keep the optional copies out.
func (l *Lease) noteDemand(missing int64) {
	k := l.keeper
	isRequested := !l.request.Optional && l.request.Kind != Capture && l.request.Kind != Spare
	if !isRequested || missing > k.lent(l.ctx) {
		return
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	k.demand = demand{bytes: max(k.demand.bytes, missing), until: time.Now().Add(demandLasts)}
}

// Surplus reports whether the space of optional copies is needed, and returns the largest copies that together cover the
// need. It omits the handles in named, which are still on the disk although an earlier call has returned them.
func (k *Keeper) Surplus(ctx context.Context, named []string) (handles []string, isShort bool) {
	disk, err := k.disk()
	if err != nil {
		return nil, false
	}
	missing := diskpolicy.OptionalStandbyFloor(disk.Capacity, k.cfg.Reserve(ctx, disk)) - disk.Available - k.cache.Size()
	k.mu.Lock()
	missing = max(missing, k.demand.bytes)
	k.demand.bytes = 0
	k.mu.Unlock()
	if missing <= 0 {
		return nil, false
	}
	copies := slices.DeleteFunc(k.optionalCopies(), func(g Grant) bool { return slices.Contains(named, g.Handle) })
	sizes := map[string]int64{}
	for i, used := range k.measure(ctx, copies, false) {
		sizes[copies[i].Handle] = used.bytes
	}
	slices.SortFunc(copies, func(a, b Grant) int { return cmp.Compare(sizes[b.Handle], sizes[a.Handle]) })
	for _, g := range copies {
		if missing <= 0 {
			break
		}
		handles = append(handles, g.Handle)
		missing -= sizes[g.Handle]
	}
	return handles, true
}
