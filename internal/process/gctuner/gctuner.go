// Package gctuner adjusts GOGC and returns unused memory to the kernel, to keep a process's RSS close to its
// live heap.
//
// By default Go lets the heap grow to twice the live size, and releases only part of the unused memory. For a
// store that doubles memory use for little gain: most of its heap is pointer-free values, which cost nothing
// to mark.
package gctuner

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/musterhq/muster/internal/process/tick"
)

const (
	// headroom is how far the heap may grow beyond its live size before a collection, in bytes, or
	// headroomPercent of the live size if that is more. A smaller heap may double, as by default.
	headroom        = 48 << 20
	headroomPercent = 25
	// minHeadroom applies to even the smallest heap, up to maxPercent, because every collection scans stacks
	// and globals.
	minHeadroom = 24 << 20
	maxPercent  = 400
	// maxCPUShare is the share of total CPU time that collections may use before the headroom grows, up to
	// half the live size or headroom.
	maxCPUShare = 0.005
	// If a collection takes more than slowCollection CPU seconds, that limit is the whole live size. The collection then
	// has time to finish in the background. Otherwise requests would have to assist it.
	slowCollection = 1
	// While a process loads its state, at least minLoadRate bytes a second and 1/minSurvivalDivisor of its allocations
	// stay live. Collections then free little, so the heap may grow by loadingPercent.
	minLoadRate, minSurvivalDivisor = 32 << 20, 4
	loadingPercent                  = 100
	// Loading begins when the live heap grows by 1/minGrowthDivisor. One large request adds less, and its memory is soon garbage.
	minGrowthDivisor = 3
	// On a small machine, garbage displaces the cached pages of running programs. The headroom is therefore at most
	// 1/machineDivisor of the machine's memory, but not less than headroomPercent.
	machineDivisor = 24

	// interval is how often the heap is sampled.
	interval = time.Second
	// Memory is released only if at least minUnused bytes, and 1/minUnusedDivisor of the live size, are unused.
	minUnused, minUnusedDivisor = 8 << 20, 16
	// idle is how long the unused memory must last at the current allocation rate to be released.
	idle = 10 * time.Second
	// releaseBackoffFactor is the minimum time between releases, as a multiple of the time that a release took.
	releaseBackoffFactor = 200
)

// percent returns the GOGC value for a heap. allocRate is in bytes per second, and cost is the CPU time of
// one collection in seconds.
func percent(live uint64, allocRate, cost float64, processors int) int {
	size := float64(max(live, 1))
	atRest := max(headroom, size*headroomPercent/100)
	if live < headroom {
		atRest = max(size, minHeadroom)
	}
	limit := size / 2
	if cost > slowCollection {
		limit = size
	}
	busy := min(cost*allocRate/(maxCPUShare*float64(processors)), max(limit, headroom))
	return int(min(100*max(atRest, busy)/size, maxPercent))
}

// loading reports whether the live heap grew fast, and by much of what was allocated, between two collections.
func loading(before, now sample, wasLoading bool) bool {
	grown := now.live - min(before.live, now.live)
	if !wasLoading && grown < before.live/minGrowthDivisor {
		return false
	}
	return grown > (now.allocated-before.allocated)/minSurvivalDivisor && float64(grown) > minLoadRate*now.at.Sub(before.at).Seconds()
}

// excess reports whether a heap has more unused memory than it will allocate within idle at the current rate.
func excess(before, now sample) bool {
	unused := now.unused()
	if unused < max(minUnused, now.live/minUnusedDivisor) {
		return false
	}
	return now.allocRate(before)*idle.Seconds() < float64(unused)
}

// During keeps the heap small while run runs. It collects more often than the default while that is cheap,
// and releases unused memory while allocation is low. It respects GOGC in the environment. Its settings are
// process-wide, so call it only from a main function.
func During(ctx context.Context, run func(context.Context) error) error {
	tuning, stop := context.WithCancel(context.WithoutCancel(ctx))
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		tune(tuning)
	}()
	defer func() {
		stop()
		<-ended
	}()
	return run(ctx)
}

// transfers counts the calls of Transfer. Like GOGC, it belongs to the process.
var transfers atomic.Int32

// Transfer keeps the headroom from growing until done is called. A bulk transfer allocates fast, but costs far more
// CPU time than its collections do.
func Transfer() (done func()) {
	transfers.Add(1)
	return func() { transfers.Add(-1) }
}

func tune(ctx context.Context) {
	k := tuner{tuned: os.Getenv("GOGC") == "", memory: MachineMemory(), before: read()}
	k.percent = k.fit(maxPercent, minHeadroom)
	if k.tuned {
		defer debug.SetGCPercent(debug.SetGCPercent(k.percent))
	}
	due, collected := time.NewTimer(tick.Until(interval)), nextCollection()
	defer due.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-due.C:
			k.adjust(read())
			due.Reset(tick.Until(interval))
		case <-collected:
			// GOGC multiplies the live heap, which a burst can triple before the next sample.
			collected = nextCollection()
			k.setPercent(read().live)
		}
	}
}

// nextCollection returns a channel that is closed after a garbage collection.
func nextCollection() <-chan struct{} {
	done := make(chan struct{})
	runtime.AddCleanup(new(*byte), func(done chan struct{}) { close(done) }, done)
	return done
}

// tuner is the state that tune keeps between samples.
type tuner struct {
	tuned       bool // whether the tuner controls GOGC
	percent     int
	memory      uint64  // of the machine, in bytes; 0 if unknown
	cost        float64 // CPU seconds per collection
	rate        float64 // bytes allocated per second
	before      sample
	collected   sample    // the first after the last collection
	loading     bool      // as of that collection, and until allocation slows down
	released    uint64    // the number of collections after the last release
	nextRelease time.Time // earliest time to release memory again
}

func (k *tuner) adjust(now sample) {
	if n := now.collections - k.before.collections; n > 0 {
		k.cost = (now.collecting - k.before.collecting) / float64(n)
		k.loading = loading(k.collected, now, k.loading)
		k.collected = now
	}
	k.rate = now.allocRate(k.before)
	if transfers.Load() > 0 {
		k.rate = 0
	}
	k.loading = k.loading && k.rate > minLoadRate
	k.setPercent(now.live)
	if now.at.After(k.nextRelease) && excess(k.before, now) {
		used := cpuTime()
		if now.collections != k.released { // The process has been busy, and has filled its pools.
			runtime.GC() // sync.Pool contents are freed by the second collection
		}
		debug.FreeOSMemory()
		k.released = read().collections
		took := min(time.Since(now.at), cpuTime()-used) // On a busy machine, most of the elapsed time is waiting.
		k.nextRelease = now.at.Add(max(idle, releaseBackoffFactor*took))
	}
	k.before = now
}

// fit lowers a GOGC value to what the machine can afford.
func (k *tuner) fit(percent int, live uint64) int {
	if k.memory == 0 {
		return percent
	}
	return int(min(uint64(percent), max(headroomPercent, k.memory/machineDivisor*100/max(live, 1))))
}

func (k *tuner) setPercent(live uint64) {
	p := percent(live, k.rate, k.cost, runtime.GOMAXPROCS(0))
	if k.loading {
		p = max(p, loadingPercent)
	}
	p = k.fit(p, live)
	if k.tuned && differs(p, k.percent) {
		k.percent = p
		debug.SetGCPercent(p) // stops the world for a moment
	}
}

// differs reports whether two percentages differ enough to change GOGC.
func differs(a, b int) bool { return 10*a < 9*b || 10*b < 9*a }
