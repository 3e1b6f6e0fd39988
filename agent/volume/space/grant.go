package space

import (
	"context"
	"maps"
	"math"
	"os"
	"time"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/projectquota"
	"github.com/musterhq/muster/internal/linux/safedir"
)

const (
	// measureShare limits repeated measurements of a large volume to a twentieth of the time.
	measureShare = 20
	// quickWalk is how long a measurement may take and still be repeated every time.
	quickWalk = 50 * time.Millisecond
	// maxSum keeps sums of sizes from overflowing.
	maxSum = math.MaxInt64 / 4
)

// Grant is the size up to which a volume's directory may grow.
type Grant struct {
	Handle, Dir string
	Size        int64
	// Optional is true for the copy of an optional standby, which is promised nothing.
	Optional bool
	// isCopy is true for the copy of another node's volume.
	isCopy bool
}

// usage is a directory's size in bytes. shared is the part that a snapshot or a clone also refers to. Overwriting
// it takes new blocks and frees none.
type usage struct{ bytes, shared int64 }

// promised returns how many free bytes a volume of a size can still take.
func (u usage) promised(size int64) int64 { return max(0, size-u.bytes) + u.shared }

type measurement struct {
	usage
	expires time.Time
}

func (k *Keeper) grants() (grants []Grant, known bool) {
	sizes, known := k.cfg.Grants()
	for handle, size := range sizes {
		if directory.CheckHandle(handle) == nil {
			grants = append(grants, Grant{Handle: handle, Dir: k.cfg.Local.Path(handle), Size: size})
		}
	}
	for _, g := range k.cfg.Copies() {
		g.isCopy = true
		if !g.Optional {
			grants = append(grants, g)
		}
	}
	return grants, known
}

// total returns the sum of the sizes. If that much is free, no volume needs to be measured.
func total(grants []Grant) (sum int64) {
	for _, g := range grants {
		sum = min(sum+min(g.Size, maxSum), maxSum)
	}
	return sum
}

func (k *Keeper) promised(ctx context.Context, grants []Grant, exact bool) (sum int64) {
	for i, used := range k.measure(ctx, grants, exact) {
		sum = min(sum+used.promised(min(grants[i].Size, maxSum)), maxSum)
	}
	return sum
}

// fit reports whether all grants can be used up within free bytes.
func (k *Keeper) fit(ctx context.Context, grants []Grant, free int64) bool {
	return total(grants) <= free || k.promised(ctx, grants, false) <= free
}

// largestPromise returns the most that one grant can still take.
func (k *Keeper) largestPromise(ctx context.Context, grants []Grant) (largest int64) {
	for i := range grants {
		largest = max(largest, k.promised(ctx, grants[i:i+1], false))
	}
	return largest
}

// measure returns the usage of each grant. Unless exact is set, that of a volume with many files may be old.
func (k *Keeper) measure(ctx context.Context, grants []Grant, exact bool) []usage {
	shares := k.cfg.Local.SharesBlocks()
	all := make([]usage, len(grants))
	for i, g := range grants {
		var recent bool
		all[i], recent = k.recall(g.Dir)
		if recent && !exact {
			continue
		}
		begin := time.Now()
		all[i] = usageOf(ctx, g.Dir, shares)
		if ctx.Err() == nil {
			k.remember(g.Dir, all[i], time.Since(begin))
		}
	}
	return all
}

func (k *Keeper) recall(dir string) (usage, bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	m := k.measured[dir]
	return m.usage, time.Now().Before(m.expires)
}

func (k *Keeper) remember(dir string, used usage, took time.Duration) {
	k.mu.Lock()
	defer k.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(k.measured, func(other string, m measurement) bool { return other == dir || m.expires.Before(now) })
	if took > quickWalk {
		k.measured[dir] = measurement{used, now.Add(measureShare * took)}
	}
}

// usageOf counts what it cannot read as unused, so that the space stays promised.
func usageOf(ctx context.Context, dir string, shares bool) (used usage) {
	if counted, err := projectquota.Usage(dir); err == nil {
		used.bytes = counted.Bytes
	} else {
		size, _ := safedir.UsageContext(ctx, dir)
		used.bytes = size.Bytes
	}
	if shares && eachFile(ctx, dir, func(f *os.File) { used.shared += sharedBytes(f) }) != nil {
		used.shared = used.bytes
	}
	return used
}
