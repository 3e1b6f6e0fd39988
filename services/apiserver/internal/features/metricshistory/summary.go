package metricshistory

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/storage"
	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/musterhq/muster/internal/process/pace"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	summaryInterval = time.Minute
	// summaryDelay lets nodes commit their samples, so that all servers compute the same values.
	summaryDelay   = 5 * time.Second
	summaryWindow  = 2 * time.Minute
	summaryTimeout = 45 * time.Second
	// parallelSummaries is how many nodes are read at a time.
	parallelSummaries = 16
	// Each read needs a TLS handshake, so the reads after the first summaryBurst take up to summarySpread. In
	// one burst, thousands would delay every other request.
	summaryBurst, summarySpread = 100, 30 * time.Second
)

// summaries maps metric names to expressions. Each is evaluated on each node's series, and the results are
// added up, so memory use does not grow with the number of pods.
var summaries = map[string]string{
	"muster_node_cpu_usage_cores":    `sum by (node) (rate(node_cpu_seconds_total{mode!~"idle|iowait|steal"}[2m]))`,
	"muster_node_cpu_cores":          `count by (node) (node_cpu_seconds_total{mode="idle"})`,
	"muster_node_memory_used_bytes":  `sum by (node) (node_memory_MemTotal_bytes - node_memory_MemAvailable_bytes)`,
	"muster_node_memory_total_bytes": `sum by (node) (node_memory_MemTotal_bytes)`,

	"muster_workload_cpu_usage_cores":                   byWorkload + `(rate(container_cpu_usage_seconds_total[2m]))`,
	"muster_workload_memory_working_set_bytes":          byWorkload + `(container_memory_working_set_bytes)`,
	"muster_workload_network_receive_bytes_per_second":  byWorkload + `(rate(container_network_receive_bytes_total[2m]))`,
	"muster_workload_network_transmit_bytes_per_second": byWorkload + `(rate(container_network_transmit_bytes_total[2m]))`,

	"muster_route_requests_per_second": byRoute + `(rate(muster_ingress_requests_total[2m]))`,
	"muster_route_errors_per_second":   byRoute + `(rate(muster_ingress_requests_total{code=~"5.."}[2m]))`,
}

const (
	byWorkload = "sum by (namespace, workload, workload_kind) "
	byRoute    = "sum by (namespace, kind, name) "
)

// summarized lists the metrics that the summaries read.
var summarized = []string{
	"node_cpu_seconds_total", "node_memory_MemTotal_bytes", "node_memory_MemAvailable_bytes",
	"container_cpu_usage_seconds_total", "container_memory_working_set_bytes",
	"container_network_receive_bytes_total", "container_network_transmit_bytes_total", "muster_ingress_requests_total",
}

// summarize records the summaries of nodes, workloads and routes until ctx ends.
func (h *History) summarize(ctx context.Context) {
	batch := h.newSampler("summaries")
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1_000_000, Timeout: summaryTimeout})
	every(ctx, summaryInterval, summaryDelay, func(at time.Time) {
		view, ok := h.current(ctx)
		if !ok {
			return
		}
		totals := h.summary(ctx, engine, view, at)
		if ctx.Err() != nil {
			return // The nodes are not at fault.
		}
		batch.Begin(at)
		for _, s := range totals {
			batch.Add(s.Metric, s.F)
		}
		batch.commit()
	})
}

func (h *History) summary(ctx context.Context, engine *promql.Engine, view state.View, at time.Time) []promql.Sample {
	ctx, cancel := context.WithTimeout(ctx, summaryTimeout)
	defer cancel()
	// The scope keeps a deleted namespace's samples out of the rates of its successor.
	scope := fanout.Scope{"": math.MinInt64}
	for e := range view.List("namespaces", "") {
		extend(scope, view, e.Key.Name)
	}
	var (
		mu     sync.Mutex
		totals = map[uint64]promql.Sample{}
		group  errgroup.Group
	)
	group.SetLimit(parallelSummaries)
	turns := pace.NewGate(1)
	spread := rate.NewLimiter(rate.Limit(max(summaryBurst, float64(view.Count("nodes", ""))/summarySpread.Seconds())), summaryBurst)
	for node := range view.List("nodes", "") {
		_ = spread.Wait(ctx) // After the timeout, the node is recorded as down.
		_ = turns.Wait(ctx)
		group.Go(func() error {
			samples := h.summaryOf(ctx, engine, scope, node.Key.Name, at)
			mu.Lock()
			defer mu.Unlock()
			for _, s := range samples {
				hash := s.Metric.Hash()
				s.F += totals[hash].F
				totals[hash] = s
			}
			return nil
		})
	}
	_ = group.Wait() // No function fails.
	return slices.Collect(maps.Values(totals))
}

// summaryOf returns one node's part of the summaries, which it reads in one call.
func (h *History) summaryOf(ctx context.Context, engine *promql.Engine, scope fanout.Scope, node string, at time.Time) []promql.Sample {
	out := []promql.Sample{{Metric: labels.FromStrings("__name__", "muster_node_up", "node", node)}}
	q, err := h.cluster.Querier(at.Add(-summaryWindow).UnixMilli(), at.UnixMilli())
	if err != nil {
		return out
	}
	defer func() { _ = q.Close() }()
	set := q.Select(ctx, true, nil,
		labels.MustNewMatcher(labels.MatchRegexp, "__name__", strings.Join(summarized, "|")), labels.MustNewMatcher(labels.MatchEqual, "node", node))
	var fetched inMemory
	for set.Next() {
		if series, ok := scope.Cut(set.At()); ok {
			fetched.series = append(fetched.series, series)
		}
	}
	if set.Err() != nil || len(fetched.series) == 0 && len(set.Warnings()) > 0 {
		return out
	}
	out[0].F = 1
	for name, expression := range summaries {
		query, err := engine.NewInstantQuery(ctx, fetched, nil, expression, at)
		if err != nil {
			continue // The timeout has passed.
		}
		vector, _ := query.Exec(ctx).Vector() // Only a node that sends invalid series causes an error.
		for _, s := range vector {
			out = append(out, promql.Sample{Metric: labels.NewBuilder(s.Metric).Set("__name__", name).Labels(), F: s.F})
		}
		query.Close()
	}
	return out
}

// inMemory is a storage.Queryable over a list of series, for the query engine only.
type inMemory struct {
	storage.LabelQuerier
	series []storage.Series
}

// Querier implements storage.Queryable.
func (m inMemory) Querier(int64, int64) (storage.Querier, error) {
	m.LabelQuerier = storage.NoopQuerier()
	return m, nil
}

// Select implements storage.Querier.
func (m inMemory) Select(_ context.Context, _ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	out := &fanout.List{}
	for _, s := range m.series {
		if !slices.ContainsFunc(matchers, func(m *labels.Matcher) bool { return !m.Matches(s.Labels().Get(m.Name)) }) {
			out.Series = append(out.Series, s)
		}
	}
	return out
}
