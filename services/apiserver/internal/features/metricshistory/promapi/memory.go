package promapi

import (
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"time"
)

const (
	// maxHeapGrowth is by how many bytes the process's live heap may grow during a query.
	maxHeapGrowth = 512 << 20
	heapInterval  = 10 * time.Millisecond
	// A query with less than bystanderCPU of CPU time has hardly caused the growth that cancels it, and runs once more.
	bystanderCPU = 200 * time.Millisecond
)

var errMemory = fmt.Errorf("the server's running queries exceed the limit of %d MiB of memory; "+
	"select fewer series, increase the step, or avoid count_values", maxHeapGrowth>>20)

// liveHeap returns the bytes that survived the last garbage collection.
func liveHeap() uint64 {
	sample := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}

// withinMemory cancels work when the heap has grown too much. The engine counts samples, but not series or unused
// capacity, and Go cannot attribute memory to a goroutine.
func withinMemory(ctx context.Context, heap func() uint64, work func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lowest, exceeded := heap(), make(chan bool, 1)
	go func() {
		defer cancel()
		for ticks := time.Tick(heapInterval); ; {
			select {
			case <-ctx.Done():
				exceeded <- false
				return
			case <-ticks:
			}
			now := heap()
			lowest = min(lowest, now)
			if now-lowest > maxHeapGrowth {
				exceeded <- true
				return
			}
		}
	}()
	err := work(ctx)
	cancel()
	if !<-exceeded || err == nil {
		return err
	}
	runtime.GC() // Otherwise the next query could grow from this one's peak.
	return errMemory
}
