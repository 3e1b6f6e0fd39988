package controller_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk/controller"
)

func TestSlowNamespacesLeaveWorkersForOthers(t *testing.T) {
	for _, want := range []struct {
		workers, spare, namespaces, running int
		wait                                time.Duration
	}{
		{4, 0, 3, 4, time.Minute},
		{4, 12, 12, 15, 0}, {4, 12, 13, 16, time.Minute}, // as in the controller manager
		{32, 32, 32, 63, 0}, {32, 32, 33, 64, time.Minute}, // as for VolumeSnapshots
	} {
		spare, keys := want.spare, 40*want.namespaces
		randtest.Bubble(t, func(t *testing.T) {
			var started calls
			var add func(controller.Request)
			quick := make(chan struct{})
			c := &copier{name: "c", inputs: []controller.Input{controller.News("keys", func(to func(controller.Request)) func() {
				add = to
				return func() {}
			})}}
			c.do = func(ctx context.Context, req controller.Request) (controller.Result, error) {
				if req.Namespace == "quick" {
					close(quick)
					return controller.Result{}, nil
				}
				started.add(controller.Request{})
				time.Sleep(time.Minute)
				return controller.Result{}, nil
			}
			caches := controller.NewCaches(controller.CachesConfig{})
			r, err := controller.NewRunner(controller.RunnerConfig{
				Controllers: []controller.Controller{c}, Caches: caches, Workers: want.workers, SpareWorkers: spare,
			})
			if err != nil {
				t.Fatal(err)
			}
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() { _ = r.Run(t.Context()) })
			for namespace := range want.namespaces {
				synctest.Wait()
				for i := range 40 {
					add(controller.Request{Namespace: strconv.Itoa(namespace), Name: strconv.Itoa(i)})
				}
			}
			synctest.Wait()
			if got, queued := started.of(""), r.Stats()[0].Queued; got != want.running || queued != keys-got {
				t.Errorf("%d spare workers: %d keys are in progress, and %d queued", spare, got, queued)
			}
			begin := time.Now()
			add(controller.Request{Namespace: "quick"})
			<-quick
			if time.Since(begin) > want.wait {
				t.Errorf("%d spare workers: another namespace waited for %s", spare, time.Since(begin))
			}
			time.Sleep(2 * time.Hour)
			if got := started.of(""); got != keys {
				t.Errorf("%d spare workers: %d of %d keys were reconciled", spare, got, keys)
			}
		})
	}
}
