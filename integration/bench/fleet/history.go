package fleet

import (
	"context"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
)

const (
	// A history has the series of a small machine, because one process generates those of all nodes. That favors a
	// server that reads the series instead of their summary.
	historyCPUs, historyPods = 4, 2
	// sampleMillis is an agent's interval, and maxSamples is the length of a history.
	sampleMillis, maxSamples = 15_000, 240
)

// history generates the series of one node that servers summarize. It implements storage.Queryable.
type history struct {
	node string
	read atomic.Bool
}

func (h *history) Querier(mint, maxt int64) (storage.Querier, error) {
	h.read.Store(true)
	last := min(maxt, time.Now().UnixMilli()) / sampleMillis
	return querier{storage.NoopQuerier(), h.node, max(mint/sampleMillis+1, last-maxSamples), last}, nil
}

// querier covers a range of sample numbers.
type querier struct {
	storage.Querier
	node        string
	first, last int64
}

func (q querier) Select(_ context.Context, _ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	counter := chunkenc.NewXORChunk()
	appender, err := counter.Appender()
	if err != nil {
		return storage.ErrSeriesSet(err)
	}
	for n := q.first; n <= q.last; n++ {
		appender.Append(0, n*sampleMillis, float64(n)*1.37)
	}
	all := seriesOf(q.node)
	for _, m := range matchers {
		all = slices.DeleteFunc(all, func(l labels.Labels) bool { return !m.Matches(l.Get(m.Name)) })
	}
	slices.SortFunc(all, labels.Compare)
	return &seriesSet{SeriesSet: storage.EmptySeriesSet(), all: all, samples: counter}
}

func seriesOf(node string) (all []labels.Labels) {
	add := func(job, name string, pairs ...string) {
		all = append(all, labels.FromStrings(append(pairs, "__name__", name, "job", job, "node", node, "instance", node)...))
	}
	add("node-exporter", "node_memory_MemTotal_bytes")
	add("node-exporter", "node_memory_MemAvailable_bytes")
	for cpu := range historyCPUs {
		for _, mode := range []string{"user", "nice", "system", "idle", "iowait", "irq", "softirq", "steal"} {
			add("node-exporter", "node_cpu_seconds_total", "cpu", strconv.Itoa(cpu), "mode", mode)
		}
	}
	for pod := range historyPods {
		workload := "daemon-" + strconv.Itoa(pod)
		for _, name := range []string{"cpu_usage_seconds_total", "memory_working_set_bytes", "network_receive_bytes_total", "network_transmit_bytes_total"} {
			add("kubelet", "container_"+name, "namespace", "default", "pod", workload+"-"+node, "workload", workload, "workload_kind", "DaemonSet")
		}
	}
	return all
}

// seriesSet lists series that all have the same samples.
type seriesSet struct {
	storage.SeriesSet
	all     []labels.Labels
	samples chunkenc.Chunk
	visited int
}

func (s *seriesSet) Next() bool {
	s.visited++
	return s.visited <= len(s.all)
}

func (s *seriesSet) At() storage.Series {
	return &storage.SeriesEntry{Lset: s.all[s.visited-1], SampleIteratorFn: s.samples.Iterator}
}
