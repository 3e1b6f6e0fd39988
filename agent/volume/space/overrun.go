package space

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/diskpolicy"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/process/wait"
)

const (
	// The disk is checked for overruns before a writer at overrunRate, in bytes per second, can use the space above the floor.
	overrunRate     = 512 << 20
	minOverrunCheck = 250 * time.Millisecond
	maxOverrunCheck = 10 * time.Second
	// thresholdAge is how long the eviction threshold is reused, because it takes a call to the runtime.
	thresholdAge = 5 * time.Minute
	// hostWalkTime limits the measurement of a host path, so that a large library does not delay the check of the others.
	hostWalkTime = 5 * time.Second
)

// Overrun is a volume that has outgrown its size, or a host path, that is filling the disk.
type Overrun struct {
	// Handle is empty for a host path.
	Handle, Dir string
	// Size, Used and Available, the disk's free space, are in bytes. A host path's Size is what it used when the disk began to run short.
	Size, Used, Available int64
}

// String explains the overrun to the volume's users. It names the directory, because no pod can start to delete the files.
func (o Overrun) String() string {
	if o.Handle == "" {
		return fmt.Sprintf("The host path %s has grown from %s to %s and keeps growing, and the node's disk has only %s free. "+
			"Free or add disk space, or delete files in that path.", o.Dir, roundUp(o.Size), roundUp(o.Used), roundUp(o.Available))
	}
	return fmt.Sprintf("Volume %s uses %s of its %s and keeps growing, and the node's disk has only %s free. "+
		"Free or add disk space, or delete files in %s on the node.", o.Handle, roundUp(o.Used), roundUp(o.Size), roundUp(o.Available), o.Dir)
}

// overrunWatch compares the volumes and host paths with their usage when the disk began to run short.
type overrunWatch struct {
	*Keeper
	hostPaths   func() []string
	threshold   int64
	thresholdAt time.Time
	// before has that usage by directory, and is nil while the disk has enough space. availableBefore is from the same time.
	before          map[string]int64
	availableBefore int64
	// measuredAt is the free space at the last measurement.
	measuredAt int64
	// unmeasured has the host paths whose measurement has failed since the disk began to run short.
	unmeasured map[string]bool
}

// StopOverruns calls stop for the volume or host path that fills an almost full disk, until ctx ends. hostPaths returns the
// sorted paths that pods write to. stop returns once the writers have stopped. Without project quotas, nothing else keeps one
// application from stopping all others.
func (k *Keeper) StopOverruns(ctx context.Context, hostPaths func() []string, stop func(context.Context, Overrun)) error {
	w := &overrunWatch{Keeper: k, hostPaths: hostPaths, unmeasured: map[string]bool{}}
	for delay := maxOverrunCheck; wait.Sleep(ctx, delay); {
		delay = w.check(ctx, stop)
	}
	return nil
}

// check returns the time until the next check.
func (w *overrunWatch) check(ctx context.Context, stop func(context.Context, Overrun)) time.Duration {
	if sizes, _ := w.cfg.Grants(); len(sizes) == 0 && len(w.hostPaths()) == 0 {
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
		clear(w.unmeasured)
	case w.before == nil, disk.Available > w.availableBefore:
		w.before = map[string]int64{}
		for _, o := range w.measureWriters(ctx, disk) {
			w.before[o.Dir] = o.Used
		}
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

// measureWriters returns the usage of the volumes, and of the host paths on their disk.
func (w *overrunWatch) measureWriters(ctx context.Context, disk runtime.Disk) (writers []Overrun) {
	volumes, _ := w.grants()
	volumes = slices.DeleteFunc(volumes, func(g Grant) bool { return g.isCopy })
	for i, u := range w.measure(ctx, volumes, true) {
		g := volumes[i]
		writers = append(writers, Overrun{Handle: g.Handle, Dir: g.Dir, Size: g.Size, Used: u.bytes, Available: disk.Available})
	}
	for _, path := range w.hostPaths() {
		used, ok := w.measureHostPath(ctx, path, disk)
		if !ok {
			continue
		}
		if _, isKnown := w.before[path]; !isKnown { // A new pod's path may have been large for years.
			w.before[path] = used
		}
		writers = append(writers, Overrun{Dir: path, Size: w.before[path], Used: used, Available: disk.Available})
	}
	w.measuredAt = disk.Available
	return writers
}

// measureHostPath returns false for a path on another disk, for a path that contains the volumes, and for a path that it cannot measure completely.
func (w *overrunWatch) measureHostPath(ctx context.Context, path string, disk runtime.Disk) (used int64, ok bool) {
	own, err := w.cfg.Disk(path)
	if err != nil || own.ID != disk.ID || w.unmeasured[path] {
		return 0, false
	}
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil || poddata.Within(w.cfg.Local.Dir, resolved) {
		return 0, false
	}
	ctx, cancel := context.WithTimeout(ctx, hostWalkTime)
	defer cancel()
	size, err := safedir.UsageContext(ctx, resolved)
	w.unmeasured[path] = err != nil
	return size.Bytes, err == nil
}

// culprit returns the writer that is furthest over its size, among those that have taken a quarter of the space that the disk
// has lost. A database that outgrew its size long ago keeps running while something else fills the disk.
func (w *overrunWatch) culprit(ctx context.Context, disk runtime.Disk) (worst Overrun, found bool) {
	lost := w.availableBefore - disk.Available
	for _, o := range w.measureWriters(ctx, disk) {
		isFilling := o.Used-w.before[o.Dir] > lost/4
		excess := o.Used - o.Size
		if isFilling && excess > 0 && excess >= worst.Used-worst.Size { // On a tie, a subdirectory replaces its parent.
			worst = o
			found = true
		}
	}
	return worst, found
}
