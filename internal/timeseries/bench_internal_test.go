package timeseries

import (
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

// podSeries returns 22 series for each pod. A workload has 5 pods, and a namespace has 10.
func podSeries(pods int) (list []labels.Labels) {
	for pod := range pods {
		for metric := range 22 {
			list = append(list, named(fmt.Sprintf("container_metric_%d_total", metric), "container", "main", "node", "node-1",
				"namespace", fmt.Sprint("team-", pod/10), "workload", fmt.Sprint("web-", pod/5), "workload_kind", "Deployment",
				"pod", fmt.Sprintf("web-%d-7d4b9c8f6d-%05d", pod/5, pod)))
		}
	}
	return list
}

// sampleAll commits one sample of each series. A quarter of the series change irregularly.
func sampleAll(b *testing.B, batch *Batch, list []labels.Labels, at int64) {
	batch.Begin(time.UnixMilli(at))
	for i, l := range list {
		v := 1.0
		if i%4 == 0 {
			v = float64(at-epoch+at*int64(i+1)%9973) / 1000
		}
		batch.Add(l, v)
	}
	must(b, batch.Commit())
}

// history records until just before a merge, when the most files exist.
func history(b *testing.B, list []labels.Labels, length int64) (s *Store, batch *Batch, now int64) {
	s = open(b, Config{MaxBytes: 1 << 40})
	batch = s.NewBatch()
	for now = epoch; now < epoch+length-15*second; now += 15 * second {
		sampleAll(b, batch, list, now)
		// Earlier windows are flushed once, which saves time and results in the same files.
		if next := now + 15*second; next%(2*hour) == 0 || (next%resolution == 0 && next > epoch+length-2*hour) {
			maintain(b, s, next)
		}
	}
	return s, batch, now
}

func liveHeap() float64 {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return float64(stats.HeapAlloc)
}

// BenchmarkNode measures a node with 110 pods and two days on disk. An operation is two hours of commits, flushes
// and merges. The heap is measured just before a flush.
func BenchmarkNode(b *testing.B) {
	list := podSeries(110)
	before := liveHeap()
	s, batch, now := history(b, list, 2*day)
	heap, disk := liveHeap()-before, totalSize(s.segments)
	for b.Loop() {
		for end := now + 2*hour; now < end; now += 15 * second {
			sampleAll(b, batch, list, now)
			if now%resolution == 0 {
				maintain(b, s, now)
			}
		}
	}
	b.ReportMetric(heap/1e6, "heap-MB")
	b.ReportMetric(float64(disk)/1e6, "disk-MB")
}

// BenchmarkWorkloadDay selects and decodes one metric of one workload for a day.
func BenchmarkWorkloadDay(b *testing.B) {
	for _, pods := range []int{110, 1100} {
		b.Run(fmt.Sprint("pods=", pods), func(b *testing.B) {
			s, _, now := history(b, podSeries(pods), day)
			q := querierOf(b, s, epoch, now)
			var it chunkenc.Iterator
			for b.Loop() {
				set := q.Select(b.Context(), true, nil, equal("__name__", "container_metric_0_total"), equal("namespace", "team-1"), equal("workload", "web-2"))
				samples := int64(0)
				for set.Next() {
					for it = set.At().Iterator(it); it.Next() != chunkenc.ValNone; {
						samples++
					}
				}
				if samples != 5*(now-epoch)/(15*second) {
					b.Fatalf("%d samples: %v", samples, set.Err())
				}
			}
		})
	}
}
