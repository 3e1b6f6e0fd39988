package replica

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestANamespaceLeavesASlotToOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSlots(4)
		ctx, cancel := context.WithCancel(t.Context())
		var transfers sync.WaitGroup
		flood := func(namespace string) {
			for range 100 {
				transfers.Go(func() {
					if release, err := s.take(ctx, namespace); err == nil {
						time.Sleep(time.Hour)
						release()
					}
				})
			}
			synctest.Wait()
		}
		wait := func() time.Duration {
			start := time.Now()
			release, err := s.take(ctx, "small")
			if err != nil {
				t.Fatal(err)
			}
			release()
			return time.Since(start)
		}
		flood("large")
		if got := wait(); got > 0 {
			t.Errorf("waited %v for one namespace", got)
		}
		flood("other")
		if got := wait(); got > time.Hour {
			t.Errorf("waited %v for two namespaces", got)
		}
		cancel()
		transfers.Wait()
		if len(s.shares)+len(s.all) > 0 {
			t.Errorf("%d shares and %d slots remain", len(s.shares), len(s.all))
		}
	})
}
