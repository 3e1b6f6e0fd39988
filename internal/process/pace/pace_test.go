package pace_test

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/musterhq/muster/internal/process/pace"
)

// An urgent task with several steps finishes long before a crowd that became runnable first.
func TestCrowdDoesNotDelayOtherWork(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	synctest.Test(t, func(t *testing.T) {
		const crowd, steps = 5000, 10
		gate, start := pace.NewGate(4), make(chan struct{})
		var passed atomic.Int64
		var all sync.WaitGroup
		for range crowd {
			all.Go(func() {
				<-start
				if gate.Wait(t.Context()) == nil {
					passed.Add(1)
				}
			})
		}
		synctest.Wait()
		close(start)
		for range steps {
			runtime.Gosched()
		}
		if n := passed.Load(); n > crowd/10 {
			t.Errorf("%d goroutines ran before the urgent task had finished", n)
		}
		all.Wait()
		if passed.Load() != crowd || gate.Waiting() != 0 {
			t.Errorf("%d goroutines have passed, and %d are waiting", passed.Load(), gate.Waiting())
		}
	})
}
