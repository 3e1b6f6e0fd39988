package controller_test

import (
	"context"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/sdk/controller"
)

func TestSlowNamespacesLeaveWorkersForOthers(t *testing.T) {
	for spare, want := range map[int]struct {
		running int
		wait    time.Duration
	}{0: {4, time.Minute}, 3: {6, 0}} {
		synctest.Test(t, func(t *testing.T) {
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
			r, err := controller.NewRunner(controller.RunnerConfig{Controllers: []controller.Controller{c}, Caches: caches, SpareWorkers: spare})
			if err != nil {
				t.Fatal(err)
			}
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			running.Go(func() { _ = r.Run(t.Context()) })
			for _, namespace := range []string{"a", "b", "c"} {
				synctest.Wait()
				for i := range 100 {
					add(controller.Request{Namespace: namespace, Name: strconv.Itoa(i)})
				}
			}
			synctest.Wait()
			if got, queued := started.of(""), r.Stats()[0].Queued; got != want.running || queued != 300-got {
				t.Errorf("%d spare workers: %d keys are in progress, and %d queued", spare, got, queued)
			}
			begin := time.Now()
			add(controller.Request{Namespace: "quick"})
			if <-quick; time.Since(begin) > want.wait {
				t.Errorf("%d spare workers: another namespace waited for %s", spare, time.Since(begin))
			}
			time.Sleep(2 * time.Hour)
			if got := started.of(""); got != 300 {
				t.Errorf("%d spare workers: %d of 300 keys were reconciled", spare, got)
			}
		})
	}
}
