package metricshistory_test

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	goruntime "runtime"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/metricshistory"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/cgroupstats"
	"github.com/musterhq/muster/internal/timeseries"
)

// BenchmarkSample measures one round into a real store. Every container is this process, so the kernel's share
// of the cost is included. heap-MB is what the sampler and the store hold after five minutes, before a flush.
func BenchmarkSample(b *testing.B) {
	for _, n := range []int{110, 1100} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			var pods []pod.Snapshot
			for i := range n {
				p := running(fmt.Sprintf("web-5d8f-%05d", i))
				p.Pod.Namespace = fmt.Sprint("shop-", i/110)
				p.State.Sandbox.CgroupPath, p.State.Containers[0].ID, p.State.Containers[0].Pid = cgroupstats.Own(), "", os.Getpid()
				pods = append(pods, p)
			}
			before, at := heap(), time.Now()
			store, err := timeseries.Open(timeseries.Config{Dir: b.TempDir()})
			if err != nil {
				b.Fatal(err)
			}
			s := metricshistory.New(metricshistory.Config{
				Node: "n1", DataDir: "/", Pods: func() []pod.Snapshot { return pods }, Batch: store.NewBatch(), Logger: slog.Default(),
				ImageDisk: func(context.Context) (runtime.Disk, error) { return runtime.Disk{Path: "/"}, nil },
			})
			round := func() {
				at = at.Add(metricshistory.Interval)
				if err := s.Sample(b.Context(), at); err != nil {
					b.Fatal(err)
				}
			}
			for range 20 {
				round()
			}
			held := heap() - before
			b.ReportAllocs()
			for b.Loop() {
				round()
			}
			b.ReportMetric(held/1e6, "heap-MB")
			b.ReportMetric(100*b.Elapsed().Seconds()/float64(b.N)/metricshistory.Interval.Seconds(), "%core")
		})
	}
}

func heap() float64 {
	var m goruntime.MemStats
	goruntime.GC()
	goruntime.ReadMemStats(&m)
	return float64(m.HeapAlloc)
}
