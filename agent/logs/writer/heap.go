package writer

import (
	"runtime"
	"sync/atomic"
)

// maxGarbage is how many bytes may be allocated between collections. The runtime would wait for 4 MiB.
const maxGarbage = 256 << 10

// collectedAt is the process's TotalAlloc at the last collection, or at the first call of collectGarbage.
var collectedAt atomic.Uint64

// collectGarbage is called wherever the writer allocates repeatedly: for rotation, failed writes and attached
// clients. Most writers never collect, and so never allocate the collector's own memory.
func collectGarbage() {
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	collectedAt.CompareAndSwap(0, stats.TotalAlloc)
	if stats.TotalAlloc > collectedAt.Load()+maxGarbage {
		collectedAt.Store(stats.TotalAlloc)
		runtime.GC()
	}
}
