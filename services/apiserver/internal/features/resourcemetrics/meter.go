// Package resourcemetrics implements the resource metrics API (metrics.k8s.io) in place of metrics-server.
// Agents are scraped on demand, and CPU usage is the rate between two samples.
package resourcemetrics

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/process/wait"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/webhookclient"
)

const (
	// minInterval is how long a sample is reused. It is also the shortest window over which CPU usage is
	// measured.
	minInterval = time.Second
	// minWindow is the minimum CPU window for nodes that are scraped often. It smooths short peaks.
	minWindow = 4 * time.Second
	// waitTimeout is how long a request waits for a node that has recent values or is not Ready. A later
	// response is used for the next request.
	waitTimeout = time.Second
	// callTimeout is how long a node may take, as with metrics-server.
	callTimeout = 10 * time.Second
	// maxAge is how long a sample is valid. After that, the node has no metrics.
	maxAge = 30 * time.Second
	// maxConcurrentCalls is how many nodes are scraped at once.
	maxConcurrentCalls = 256
)

// Agents fetches the resource usage of a node and its pods. It is called from many goroutines, and returns
// when ctx ends.
type Agents interface {
	Usage(ctx context.Context, node string) (*agentv1.UsageResponse, error)
}

// Objects finds the nodes and pods to measure.
type Objects interface {
	ReadList(ctx context.Context, t objects.Target, labelSelector, fieldSelector string) ([]objects.Stored, error)
	Kinds() *registry.Table
}

// Meter collects resource metrics. It is safe for concurrent use.
type Meter struct {
	objects Objects
	agents  Agents
	waiters webhookclient.Waiters
	slots   chan struct{}

	life  context.Context
	end   context.CancelFunc
	calls sync.WaitGroup

	mu      sync.Mutex
	nodes   map[string]*node
	cleanup *time.Timer // runs while there are nodes
}

// node is the scrape state of one node.
type node struct {
	lastRequested time.Time // when its metrics were last requested
	waiting       *call     // while a scrape is in flight
	unresponsive  bool      // the last scrape failed, so requests do not wait for it
	samples       []sample  // the oldest first
}

// call is a request to a node.
type call struct {
	late  chan struct{} // closed after waitTimeout, or when the call has ended
	ended chan struct{}
}

// New returns a Meter. Run must follow.
func New(objects Objects, agents Agents) *Meter {
	life, end := context.WithCancel(context.Background())
	return &Meter{objects: objects, agents: agents, life: life, end: end, slots: make(chan struct{}, maxConcurrentCalls), nodes: map[string]*node{}}
}

// Run returns when ctx has ended and all scrapes have finished.
func (m *Meter) Run(ctx context.Context) error {
	<-ctx.Done()
	m.mu.Lock()
	m.end()
	if m.cleanup != nil {
		m.cleanup.Stop()
	}
	m.mu.Unlock()
	m.calls.Wait()
	return nil
}

// measure returns the available samples of the nodes. It takes a second longer for nodes that were not
// scraped recently.
func (m *Meter) measure(ctx context.Context, names []string) (map[string]span, error) {
	leave, err := m.waiters.Join(ctx, "the nodes")
	if err != nil {
		return nil, err
	}
	defer leave()
	m.scrape(ctx, names)
	if once := m.measuredOnce(names); len(once) > 0 {
		if wait.Sleep(ctx, minInterval) {
			m.scrape(ctx, once)
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	out := make(map[string]span, len(names))
	for _, name := range names {
		if s, ok := m.nodes[name].span(time.Now()); ok {
			out[name] = s
		}
	}
	return out, nil
}

// scrape returns when each node has responded or is too slow to wait for.
func (m *Meter) scrape(ctx context.Context, names []string) {
	// Ready nodes that would otherwise be omitted get the whole timeout.
	awaited := m.ready(ctx, m.unmeasured(names))
	var waiting []<-chan struct{}
	m.mu.Lock()
	for _, name := range names {
		switch c := m.renew(name); {
		case c == nil:
		case awaited[name]:
			waiting = append(waiting, c.ended)
		default:
			waiting = append(waiting, c.late)
		}
	}
	m.mu.Unlock()
	for _, w := range waiting {
		select {
		case <-w:
		case <-ctx.Done():
			return
		}
	}
}

// unmeasured returns the nodes that will have no values after waitTimeout unless they respond. It skips nodes
// whose last call failed.
func (m *Meter) unmeasured(names []string) map[string]bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	out := map[string]bool{}
	for _, name := range names {
		n := m.nodes[name]
		if _, ok := n.span(time.Now().Add(waitTimeout)); !ok && (n == nil || !n.unresponsive) {
			out[name] = true
		}
	}
	return out
}

// renew scrapes a node unless its last sample is recent. It returns the call to wait for, or nil. m.mu is
// held.
func (m *Meter) renew(name string) *call {
	n, now := m.nodes[name], time.Now()
	if n == nil {
		n = &node{}
		m.nodes[name] = n
	}
	n.lastRequested = now
	if m.cleanup == nil {
		m.cleanup = time.AfterFunc(maxAge, m.forget)
	}
	if n.waiting == nil && (len(n.samples) == 0 || now.Sub(n.samples[len(n.samples)-1].received) >= minInterval) && m.life.Err() == nil {
		c := &call{late: make(chan struct{}), ended: make(chan struct{})}
		n.waiting = c
		m.calls.Go(func() { m.call(name, n, c) })
	}
	if n.unresponsive {
		return nil
	}
	return n.waiting
}

// call scrapes a node.
func (m *Meter) call(name string, n *node, c *call) {
	late := sync.OnceFunc(func() { close(c.late) })
	defer close(c.ended)
	defer late()
	usage, err := m.fetch(name, late)
	m.mu.Lock()
	defer m.mu.Unlock()
	n.waiting, n.unresponsive = nil, err != nil
	if err == nil {
		n.add(newSample(usage, time.Now()))
	}
}

func (m *Meter) fetch(name string, late func()) (*agentv1.UsageResponse, error) {
	select {
	case m.slots <- struct{}{}:
		defer func() { <-m.slots }()
	case <-m.life.Done():
		return nil, m.life.Err()
	}
	defer time.AfterFunc(waitTimeout, late).Stop()
	ctx, cancel := context.WithTimeout(m.life, callTimeout)
	defer cancel()
	usage, err := m.agents.Usage(ctx, name)
	if err == nil && usage.GetNode() == nil {
		err = errors.New("the agent returned no node metrics")
	}
	return usage, err
}

// measuredOnce returns the nodes that have only one sample, and so no rate yet.
func (m *Meter) measuredOnce(names []string) []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	var once []string
	for _, name := range names {
		if n := m.nodes[name]; n != nil && len(n.samples) == 1 {
			once = append(once, name)
		}
	}
	return once
}

// forget drops the nodes whose metrics are no longer requested.
func (m *Meter) forget() {
	m.mu.Lock()
	defer m.mu.Unlock()
	maps.DeleteFunc(m.nodes, func(_ string, n *node) bool { return n.waiting == nil && time.Since(n.lastRequested) >= maxAge })
	m.cleanup = nil
	if len(m.nodes) > 0 && m.life.Err() == nil {
		m.cleanup = time.AfterFunc(maxAge, m.forget)
	}
}

// add appends a sample and drops those that are no longer needed.
func (n *node) add(s sample) {
	for (len(n.samples) > 0 && s.received.Sub(n.samples[0].received) > maxAge) ||
		(len(n.samples) > 1 && s.received.Sub(n.samples[1].received) >= minWindow) {
		n.samples = n.samples[1:]
	}
	n.samples = append(n.samples, s)
}

// span returns the last sample and the one to compare it with.
func (n *node) span(now time.Time) (span, bool) {
	if n == nil || len(n.samples) < 2 {
		return span{}, false
	}
	s := span{from: n.samples[0], to: n.samples[len(n.samples)-1]}
	return s, now.Sub(s.to.received) <= maxAge
}
