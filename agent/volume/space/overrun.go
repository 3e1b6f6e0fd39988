package space

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// The disk is checked for overruns before a writer at overrunRate, in bytes per second, can use the space above the floor.
	overrunRate     = 512 << 20
	minOverrunCheck = 250 * time.Millisecond
	maxOverrunCheck = 10 * time.Second
	// thresholdAge is how long the eviction threshold is reused, because it takes a call to the runtime.
	thresholdAge = 5 * time.Minute
)

// Overrun is a volume that has outgrown its size, and is filling the disk.
type Overrun struct {
	Handle, Dir string
	// Size, Used and Available, the disk's free space, are in bytes.
	Size, Used, Available int64
}

// String explains the overrun to the volume's users. It names the directory, because no pod can start to delete the files.
func (o Overrun) String() string {
	return fmt.Sprintf("Volume %s uses %s of its %s and keeps growing, and the node's disk has only %s free. "+
		"Free or add disk space, or delete files in %s on the node.", o.Handle, roundUp(o.Used), roundUp(o.Size), roundUp(o.Available), o.Dir)
}

// overrunWatch compares the volumes with their usage when the disk began to run short.
type overrunWatch struct {
	*Keeper
	threshold   int64
	thresholdAt time.Time
	// before has that usage by handle, and is nil while the disk has enough space. availableBefore is from the same time.
	before          map[string]int64
	availableBefore int64
	// measuredAt is the free space at the last measurement.
	measuredAt int64
}

// StopOverruns calls stop for the volume that fills an almost full disk beyond its size, until ctx ends. stop returns
// once the volume's writers have stopped. Without project quotas, nothing else keeps one volume from stopping all others.
func (k *Keeper) StopOverruns(ctx context.Context, stop func(context.Context, Overrun)) error {
	w := &overrunWatch{Keeper: k}
	for delay := maxOverrunCheck; wait.Sleep(ctx, delay); {
		delay = w.check(ctx, stop)
	}
	return nil
}

// check returns the time until the next check.
func (w *overrunWatch) check(ctx context.Context, stop func(context.Context, Overrun)) time.Duration {
	if sizes, _ := w.cfg.Grants(); len(sizes) == 0 {
		return maxOverrunCheck
	}
	disk, err := w.cfg.Disk(w.cfg.Local.Dir)
	if err != nil {
		return maxOverrunCheck // The provisioner reports a disk that fails.
	}
	if time.Since(w.thresholdAt) > thresholdAge {
		w.threshold = w.cfg.Reserve(ctx, disk)
		w.thresholdAt = time.Now()
	}
	floor := diskpolicy.OverrunFloor(disk.Capacity, w.threshold)
	// A walk of all volumes waits until a noticeable share of the remaining space has gone.
	step := min(floor, w.measuredAt) / 8
	switch {
	case disk.Available >= 2*floor:
		w.before = nil
	case w.before == nil, disk.Available > w.availableBefore:
		w.before, _ = w.measureVolumes(ctx, disk)
		w.availableBefore = disk.Available
	case disk.Available < floor && w.measuredAt-disk.Available > step:
		if overrun, ok := w.culprit(ctx, disk); ok {
			stop(ctx, overrun)
			w.before = nil
		}
	default:
		w.measuredAt = max(w.measuredAt, disk.Available)
	}
	left := time.Duration(float64(disk.Available-floor) / overrunRate * float64(time.Second))
	return min(max(left/2, minOverrunCheck), maxOverrunCheck)
}

func (w *overrunWatch) measureVolumes(ctx context.Context, disk runtime.Disk) (used map[string]int64, volumes []Grant) {
	volumes, _ = w.grants()
	volumes = slices.DeleteFunc(volumes, func(g Grant) bool { return g.isCopy })
	used = map[string]int64{}
	for i, u := range w.measure(ctx, volumes, true) {
		used[volumes[i].Handle] = u.bytes
	}
	w.measuredAt = disk.Available
	return used, volumes
}

// culprit returns the volume that is furthest over its size, among those that have taken a quarter of the space that the disk
// has lost. A database that outgrew its size long ago keeps running while something else fills the disk.
func (w *overrunWatch) culprit(ctx context.Context, disk runtime.Disk) (worst Overrun, found bool) {
	used, volumes := w.measureVolumes(ctx, disk)
	lost := w.availableBefore - disk.Available
	for _, g := range volumes {
		isFilling := used[g.Handle]-w.before[g.Handle] > lost/4
		if isFilling && used[g.Handle]-g.Size > worst.Used-worst.Size {
			worst = Overrun{Handle: g.Handle, Dir: g.Dir, Size: g.Size, Used: used[g.Handle], Available: disk.Available}
			found = true
		}
	}
	return worst, found
}
