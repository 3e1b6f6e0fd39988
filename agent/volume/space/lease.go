package space

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// fastestWrite, in bytes per second, sets how often the free space is checked.
	fastestWrite = 4 << 30
	minCheck     = 2 * time.Millisecond
	maxCheck     = time.Second
	// auditInterval is how often lasting data is compared with the volumes' grants, which may take a walk.
	auditInterval = time.Second
)

// Lease permits data on the volumes' disk. When the space is needed, the Keeper revokes the lease and truncates
// the data itself, because its holder may be blocked on the network with a file open.
type Lease struct {
	keeper  *Keeper
	request Request
	reserve int64
	// floor is the free space at which the lease is revoked.
	floor int64
	// strict is true if the data must also leave the volumes' grants free.
	strict bool
	// ownOnly is true if not all grants fit on the disk. Then only the node's own volumes count, and not its copies.
	ownOnly bool

	ctx      context.Context
	cancel   context.CancelFunc
	watchers sync.WaitGroup

	mu      sync.Mutex
	revoked error
}

// Begin returns a lease if the request fits. The disk is watched until End is called or ctx ends.
func (k *Keeper) Begin(ctx context.Context, r Request) (*Lease, error) {
	l, err := k.newLease(ctx, r)
	if err != nil {
		return nil, err
	}
	l.ctx, l.cancel = context.WithCancel(ctx)
	if _, err := l.Ensure(r.Bytes); err != nil {
		l.cancel()
		return nil, err
	}
	l.watchers.Go(l.watch)
	if l.strict {
		l.watchers.Go(l.audit)
	}
	return l, nil
}

func (k *Keeper) newLease(ctx context.Context, r Request) (*Lease, error) {
	disk, err := k.disk()
	if err != nil {
		return nil, err
	}
	l := &Lease{keeper: k, request: r, reserve: k.cfg.Reserve(ctx, disk)}
	grants, known := k.grants()
	free := disk.Available + k.yielding() - l.reserve
	l.ownOnly = r.Kind != Capture && r.Kind != Spare && !k.fit(ctx, grants, free)
	grants = l.counted(grants)
	switch r.Kind {
	case Journal:
		l.floor = max(l.reserve, diskpolicy.VolumeCopyFloor(disk.Capacity))
		l.strict = l.ownOnly && k.fit(ctx, grants, free)
	case Capture:
		l.floor = captureFloor(disk.Available, disk.Capacity, l.reserve, r.Bytes)
	case Spare:
		l.floor = diskpolicy.SpareFloor(disk.Capacity, l.reserve)
	case Snapshot:
		if !known {
			return nil, ErrStarting
		}
		promised := k.promised(ctx, grants, false)
		l.floor, l.strict = max(l.reserve, min(diskpolicy.VolumeCopyFloor(disk.Capacity), promised)), true
		if promised <= free {
			break
		}
		if keep := max(ample, k.largestPromise(ctx, grants)); keep < free {
			l.floor, l.strict = l.reserve+keep, false
		}
	case Volume, Copy:
		others := k.promised(ctx, l.others(grants), false)
		all := others
		if r.Kind == Volume {
			all = k.promised(ctx, grants, false)
		}
		l.floor = max(l.reserve, min(diskpolicy.VolumeCopyFloor(disk.Capacity), others))
		l.strict = all <= free
	}
	if r.Optional {
		return l, l.restrictOptional(disk.Capacity)
	}
	return l, nil
}

// trash returns the part of the trash that gives way to the lease.
func (l *Lease) trash() Trash {
	if l.request.Kind == Spare || l.request.Optional {
		return noCache{}
	}
	return l.keeper.cfg.Trash
}

func (l *Lease) counted(grants []Grant) []Grant {
	return slices.DeleteFunc(slices.Clone(grants), func(g Grant) bool { return g.isCopy && l.ownOnly })
}

// others omits the grant that the lease's data belongs to.
func (l *Lease) others(grants []Grant) []Grant {
	return slices.DeleteFunc(l.counted(grants), func(g Grant) bool { return g.Handle == l.request.Handle })
}

// Ensure returns an error unless need more bytes fit, if necessary without the cache and the trash. Otherwise at
// least spare bytes can follow them.
func (l *Lease) Ensure(need int64) (spare int64, err error) {
	b, err := l.balance(need, false)
	if err == nil && b.missing() > 0 {
		// A hopeless request that is repeated would otherwise keep the cache empty.
		if !l.request.Optional || b.missing() <= l.keeper.cache.Size() {
			_ = l.keeper.cache.Release() // The next balance shows the result.
		}
		b, err = l.balance(need, true)
	}
	if err == nil && b.missing() > 0 && b.missing() <= l.trash().Size() {
		l.trash().Free(l.ctx, b.missing())
		b, err = l.balance(need, true)
	}
	if err == nil && b.missing() > 0 {
		l.noteDemand(b.missing())
	}
	return -b.missing(), cmp.Or(err, l.ctx.Err(), b.err())
}

func (l *Lease) balance(need int64, exact bool) (balance, error) {
	k := l.keeper
	disk, err := k.disk()
	b := balance{dir: k.cfg.Local.Dir, need: need, available: disk.Available, floor: l.floor}
	if err != nil || !l.strict {
		return b, err
	}
	grants, _ := k.grants()
	others := l.others(grants)
	b.promised = total(others)
	if b.missing() <= 0 {
		return b, nil
	}
	// A snapshot changes which blocks are shared, so earlier measurements do not apply.
	b.floor, b.promised = l.reserve, k.promised(l.ctx, others, exact || l.request.Kind == Snapshot)
	disk, err = k.disk()
	b.available = disk.Available
	return b, err
}

// Keep returns an error unless borrowed data of a size, which is on the disk, may stay. It must leave free what the
// other grants are promised, or at least the node's own volumes, unless that was impossible without the data too.
func (l *Lease) Keep(bytes int64) error {
	k := l.keeper
	disk, err := k.disk()
	if err != nil {
		return err
	}
	grants, _ := k.grants()
	others := slices.DeleteFunc(grants, func(g Grant) bool { return g.Handle == l.request.Handle })
	own := slices.DeleteFunc(slices.Clone(others), func(g Grant) bool { return g.isCopy })
	b := balance{dir: k.cfg.Local.Dir, available: disk.Available + k.yielding(), floor: l.reserve}
	for _, protected := range [][]Grant{others, own} {
		if k.fit(l.ctx, protected, b.available-b.floor) {
			return nil
		}
		b.promised = k.promised(l.ctx, protected, true)
		if b.missing() <= bytes {
			return b.err()
		}
	}
	return nil
}

// Do calls write with a context that ends when the lease is revoked, and then checks that the data may stay.
func (l *Lease) Do(write func(context.Context) error) error {
	err := write(l.ctx)
	if err == nil && l.strict {
		_, err = l.Ensure(0)
	}
	switch {
	case l.Err() != nil:
		return l.Err()
	case errors.Is(err, unix.ENOSPC):
		return &Shortage{fmt.Sprintf("%v. %s", err, advice)}
	case errors.Is(err, unix.EDQUOT):
		return &Shortage{fmt.Sprintf("%v. The data is larger than the volume: increase the PVC's request", err)}
	}
	return err
}

func (l *Lease) left() (int64, error) {
	disk, err := l.keeper.cfg.Disk(l.keeper.cfg.Local.Dir)
	return disk.Available - l.floor, err
}

// Err returns why the lease was revoked, or nil. While it returns nil, the data has not been touched.
func (l *Lease) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.revoked
}

// End stops watching the disk and returns the final result of Err. It may be called repeatedly.
func (l *Lease) End() error {
	l.cancel()
	l.watchers.Wait()
	return l.Err()
}

func (l *Lease) watch() {
	for {
		left, err := l.left()
		if err == nil && left < 0 {
			_ = l.keeper.cache.Release() // What matters is the result, which left measures.
			left, err = l.left()
		}
		if err == nil && left < 0 {
			l.trash().Free(l.ctx, -left)
			left, err = l.left()
		}
		if err == nil && left < 0 {
			l.noteDemand(-left)
			l.revoke(revoked(l.keeper.cfg.Local.Dir, l.floor))
		}
		untilShort := time.Duration(float64(left) / fastestWrite * float64(time.Second))
		if !wait.Sleep(l.ctx, min(max(untilShort, minCheck), maxCheck)) {
			return
		}
	}
}

func (l *Lease) audit() {
	for wait.Sleep(l.ctx, auditInterval) {
		if _, err := l.Ensure(0); errors.Is(err, ErrNoSpace) {
			l.revoke(err)
		}
	}
}

func (l *Lease) revoke(why error) {
	l.mu.Lock()
	l.revoked = cmp.Or(l.revoked, why)
	l.mu.Unlock()
	l.cancel()
	for _, path := range l.request.Paths {
		truncate(path)
	}
}

// truncate frees the blocks of a file or a tree, even of files that are open. The lease's holder deletes what
// it misses.
func truncate(path string) {
	if info, err := os.Lstat(path); err == nil && info.Mode().IsRegular() {
		_ = os.Truncate(path, 0)
		return
	}
	_ = eachFile(context.Background(), path, func(f *os.File) { _ = os.Truncate(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), 0) })
}

// eachFile calls visit for each file in a tree that has content and can be opened.
func eachFile(ctx context.Context, dir string, visit func(*os.File)) error {
	return filetree.Walk(ctx, dir, func(e filetree.Entry, open func() (*os.File, error)) error {
		if !e.HasContent() || e.Size == 0 {
			return nil
		}
		if f, err := open(); err == nil {
			defer f.Close()
			visit(f)
		}
		return nil
	})
}
