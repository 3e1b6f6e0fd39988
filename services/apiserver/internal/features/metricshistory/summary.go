package metricshistory

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"golang.org/x/time/rate"
	"google.golang.org/grpc"

	"github.com/musterhq/muster/internal/process/pace"
	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/internal/timeseries/summary"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

const (
	summaryInterval = time.Minute
	// summaryDelay lets nodes commit their samples, so that all servers compute the same values.
	summaryDelay   = 5 * time.Second
	summaryTimeout = 45 * time.Second
	// parallelSummaries is how many nodes are read at a time.
	parallelSummaries = 16
	// The reads after the first summaryBurst take up to summarySpread. After a restart, each needs a TLS handshake,
	// and thousands in one burst would delay every other request.
	summaryBurst, summarySpread = 100, 30 * time.Second
)

// summarize records the summaries of nodes, workloads and routes until ctx ends.
func (h *History) summarize(ctx context.Context) {
	batch := h.newSampler("summaries")
	every(ctx, summaryInterval, summaryDelay, func(at time.Time) {
		view, ok := h.current(ctx)
		if !ok {
			return
		}
		r := newRound(view, at)
		r.readAll(ctx, h.cluster, members{h}.Nodes())
		if ctx.Err() != nil {
			return // The nodes are not at fault.
		}
		batch.Begin(at)
		for series, value := range r.totals {
			batch.Add(series, value)
		}
		batch.commit()
	})
}

// round adds up the nodes' summaries for one time.
type round struct {
	at    time.Time
	scope fanout.Scope

	mu     sync.Mutex
	totals map[labels.Labels]float64
}

func newRound(view state.View, at time.Time) *round {
	r := &round{at: at, scope: fanout.Scope{"": math.MinInt64}, totals: map[labels.Labels]float64{}}
	for e := range view.List("namespaces", "") {
		extend(r.scope, view, e.Key.Name)
	}
	return r
}

// readAll starts the reads in groups and reuses its goroutines, because waking the process and growing a stack would
// cost more than a read.
func (r *round) readAll(ctx context.Context, cluster *fanout.Cluster, nodes []string) {
	ctx, cancel := context.WithTimeout(ctx, summaryTimeout)
	defer cancel()
	queue := make(chan string)
	var workers sync.WaitGroup
	for range min(parallelSummaries, len(nodes)) {
		workers.Go(func() {
			for node := range queue {
				r.read(ctx, cluster, node)
			}
		})
	}
	turns := pace.NewGate(1)
	spread := rate.NewLimiter(rate.Limit(max(summaryBurst, float64(len(nodes))/summarySpread.Seconds())), summaryBurst)
	for group := range slices.Chunk(nodes, parallelSummaries) {
		_ = spread.WaitN(ctx, len(group)) // After the timeout, the nodes are recorded as down.
		for _, node := range group {
			_ = turns.Wait(ctx)
			queue <- node
		}
	}
	close(queue)
	workers.Wait()
}

func (r *round) read(ctx context.Context, cluster *fanout.Cluster, node string) {
	var values summary.Summary
	err := cluster.CallNode(ctx, node, func(ctx context.Context, conn grpc.ClientConnInterface) (err error) {
		values, err = r.fetch(ctx, conn, node)
		return err
	})
	up := labels.FromStrings("__name__", "muster_node_up", "node", node)
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.totals[up] = 0
		return
	}
	r.totals[up] = 1
	for key, value := range values {
		r.totals[key.Labels(node)] += value
	}
}

// fetch returns a node's summary for the existing namespaces.
func (r *round) fetch(ctx context.Context, conn grpc.ClientConnInterface, node string) (summary.Summary, error) {
	values, err := summary.Fetch(ctx, conn, r.at)
	if err != nil {
		return nil, err
	}
	// In a new namespace, the agent may have included samples of a deleted namespace with the same name.
	recent := fanout.Scope{}
	for key := range values {
		since, exists := r.scope[key.Namespace]
		switch {
		case !exists:
			delete(values, key)
		case since > r.at.Add(-summary.Window).UnixMilli():
			delete(values, key)
			recent[key.Namespace] = since
		}
	}
	if len(recent) == 0 {
		return values, nil
	}
	exact, err := summary.Read(ctx, recent.Restrict(timeseries.Remote(conn)), node, r.at)
	maps.Copy(values, exact)
	return values, err
}
