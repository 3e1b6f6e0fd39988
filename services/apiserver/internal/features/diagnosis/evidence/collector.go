// Package evidence collects from the nodes what the rules for problems cannot find in objects: measurements, the ports on
// which pods listen, and the last lines of logs. It caches them for all callers, and checks no permissions.
package evidence

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/internal/transport/leanrpc"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

const (
	// interval is how long a result is fresh. It is the interval of the metrics history.
	interval = 15 * time.Second
	// calmInterval is for a port that accepts connections, the log of a run that has ended, and a Job's activity.
	calmInterval = time.Minute
	// intervalPerNode spreads the measurements of a large cluster.
	intervalPerNode = 100 * time.Millisecond
	// maxStaleness is how long a result is still used after it should have been renewed.
	maxStaleness = 2 * time.Minute

	// nodeTimeout limits the calls to one node. After startTimeout, a Fetch leaves the remaining nodes to the next.
	nodeTimeout   = 3 * time.Second
	startTimeout  = 2 * time.Second
	parallelNodes = 32
)

// Connect returns a connection to a node's agent.
type Connect func(ctx context.Context, node string) (leanrpc.ClientConn, error)

// Collector is the cache. The zero value is ready to use, and has no goroutines. It is safe for concurrent use.
type Collector struct {
	mu    sync.Mutex
	nodes map[string]*node
}

// node has the results of one node. Collector.mu guards all fields but turn.
type node struct {
	// turn is held during calls, so that callers who want the same results wait for one call.
	turn chan struct{}
	// failed is when a call last failed. The node is left alone for an interval after that.
	failed time.Time
	// known is when a search first needed the node.
	known    time.Time
	measured result[measurements]
	past     map[routeKey]*past
	ports    map[diagnosis.PodPort]result[diagnosis.PortState]
	logs     map[diagnosis.Log]result[[]string]

	throttled map[diagnosis.PodContainer]result[float64]
	activity  map[diagnosis.Period]result[diagnosis.Activity]
}

// result is a value that should be renewed at a time.
type result[V any] struct {
	value V
	renew time.Time
}

func (r result[V]) fresh(now time.Time) bool  { return now.Before(r.renew) }
func (r result[V]) usable(now time.Time) bool { return now.Before(r.renew.Add(maxStaleness)) }

// node must be called with the lock held.
func (c *Collector) node(name string) *node {
	if c.nodes == nil {
		c.nodes = map[string]*node{}
	}
	if c.nodes[name] == nil {
		c.nodes[name] = &node{
			turn: make(chan struct{}, 1), known: time.Now(), past: map[routeKey]*past{},
			ports: map[diagnosis.PodPort]result[diagnosis.PortState]{}, logs: map[diagnosis.Log]result[[]string]{},
			throttled: map[diagnosis.PodContainer]result[float64]{},
			activity:  map[diagnosis.Period]result[diagnosis.Activity]{},
		}
	}
	return c.nodes[name]
}

// Fetch collects what a Reader lacked. It returns within a few seconds, even if nodes do not respond.
func (c *Collector) Fetch(ctx context.Context, r *Reader, connect Connect) {
	c.forget(r.nodes)
	var group errgroup.Group
	group.SetLimit(parallelNodes)
	began, measureEvery := time.Now(), max(interval, time.Duration(len(r.nodes))*intervalPerNode)
	for name, wanted := range r.wanted {
		group.Go(func() error {
			if time.Since(began) < startTimeout {
				c.fetchNode(ctx, name, wanted, measureEvery, connect)
			}
			return nil
		})
	}
	_ = group.Wait() // No function fails.
}

// forget drops the results that are too old, and the nodes that no longer exist.
func (c *Collector) forget(exist map[string]NodeState) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for name, n := range c.nodes {
		if _, ok := exist[name]; !ok {
			delete(c.nodes, name)
		}
		maps.DeleteFunc(n.ports, func(_ diagnosis.PodPort, r result[diagnosis.PortState]) bool { return !r.usable(now) })
		maps.DeleteFunc(n.logs, func(_ diagnosis.Log, r result[[]string]) bool { return !r.usable(now) })
		maps.DeleteFunc(n.activity, func(_ diagnosis.Period, r result[diagnosis.Activity]) bool { return !r.usable(now) })
		maps.DeleteFunc(n.throttled, func(_ diagnosis.PodContainer, r result[float64]) bool { return !r.usable(now) })
	}
}

func (c *Collector) fetchNode(caller context.Context, name string, wanted *wants, measureEvery time.Duration, connect Connect) {
	ctx, cancel := context.WithTimeout(caller, nodeTimeout)
	defer cancel()
	c.mu.Lock()
	n := c.node(name)
	c.mu.Unlock()
	select {
	case n.turn <- struct{}{}:
		defer func() { <-n.turn }()
	case <-ctx.Done():
		return
	}
	c.mu.Lock()
	wanted = wanted.without(n, time.Now())
	c.mu.Unlock()
	if wanted.empty() {
		return
	}
	got, err := query(ctx, name, wanted, connect)
	if errors.Is(caller.Err(), context.Canceled) {
		return // The node is not at fault.
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	n.store(got, time.Now(), measureEvery)
	if err != nil {
		n.failed = time.Now()
	}
}

func (n *node) store(got responses, now time.Time, measureEvery time.Duration) {
	if got.measured != nil {
		n.measured = result[measurements]{*got.measured, now.Add(measureEvery)}
		n.extendPast()
	}
	maps.Copy(n.past, got.past)
	for port, state := range got.ports {
		n.ports[port] = result[diagnosis.PortState]{state, renewal(now, state.Refusal == nil)}
	}
	for log, lines := range got.logs {
		ended := log.Previous || log.Workload.Name != ""
		n.logs[log] = result[[]string]{lines, renewal(now, ended && len(lines) > 0)}
	}
	for period, activity := range got.activity {
		n.activity[period] = result[diagnosis.Activity]{activity, now.Add(calmInterval)}
	}
	for container, share := range got.throttled {
		n.throttled[container] = result[float64]{share, now.Add(interval)}
	}
}

func renewal(now time.Time, calm bool) time.Time {
	if calm {
		return now.Add(calmInterval)
	}
	return now.Add(interval)
}
