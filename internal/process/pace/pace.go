// Package pace reserves CPU time for urgent work, by keeping Go's run queue short.
//
// Goroutines have no priorities. If one event makes thousands of them runnable, every step of a Raft commit or a
// Lease renewal waits for all of them. A rate limit would waste CPU time on a large machine, and still overload a
// small one. Bulk work therefore passes a [Gate], which admits it as fast as the process completes its other work.
package pace

import (
	"context"
	"runtime"
	"sync/atomic"
	"time"
)

// Gate admits a few goroutines for each pass through the run queue, in the order of their arrival. It causes no
// delay while a CPU is idle. It is safe for concurrent use.
type Gate struct {
	turns   chan struct{}
	waiting atomic.Int64
}

// NewGate returns a Gate that admits perCPU goroutines for each CPU in a pass.
func NewGate(perCPU int) *Gate {
	return &Gate{turns: make(chan struct{}, perCPU*runtime.GOMAXPROCS(0))}
}

// Wait returns when the caller may continue, or with the cause of ctx. The caller holds nothing afterwards, so a
// slow client cannot block the gate.
func (g *Gate) Wait(ctx context.Context) error {
	g.waiting.Add(1)
	defer g.waiting.Add(-1)
	select {
	case g.turns <- struct{}{}:
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	runtime.Gosched()
	<-g.turns
	return nil
}

// Waiting returns the number of goroutines in Wait.
func (g *Gate) Waiting() int { return int(g.waiting.Load()) }

// Delay measures how long a runnable goroutine waits for a CPU.
func Delay() time.Duration {
	start := time.Now()
	runtime.Gosched()
	return time.Since(start)
}
