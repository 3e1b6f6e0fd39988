package verdict

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/internal/process/fair"
	"github.com/musterhq/muster/internal/process/instant"
	"github.com/musterhq/muster/internal/process/wait"
)

// Interval is how often a controller calls Measure during a step.
const Interval = 500 * time.Millisecond

const (
	countPeriod = time.Second
	// perProxy lengthens countPeriod in a large cluster, so that a trial causes at most 100 requests a second.
	perProxy    = 10 * time.Millisecond
	queryPeriod = 5 * time.Second
	// idleTimeout is how long a measurement continues after the last call of Measure.
	idleTimeout = 10 * time.Second
	// proxyGrace is how long a proxy that is ready but unreadable holds a step, if other proxies can be read.
	proxyGrace = 30 * time.Second
	// maxReads limits the concurrent requests to proxies.
	maxReads = 64
	// spareReads are for namespaces that have no request in progress.
	spareReads = 16
)

// Measurer reads the ingress proxies' counts and evaluates queries, only while Measure is being called. It is safe
// for concurrent use.
type Measurer struct {
	cluster *Cluster
	slots   *fair.Slots
	running sync.WaitGroup

	mu      sync.Mutex
	ctx     context.Context // nil unless Run is running
	began   time.Time
	watches map[subject]*watch
}

type subject struct{ namespace, trial, query string }

// watch is the state of one subject, under the lock of the Measurer.
type watch struct {
	wanted time.Time
	// proxies is nil before the first round. Its keys are the pods' names.
	proxies map[string]*source[rollout.Counts]
	period  time.Duration
	query   source[string]
}

// source is something that is read repeatedly.
type source[T any] struct {
	value T
	err   error
	// first and last are when the first and the latest read began, and read is when one last succeeded.
	first, last, read time.Time
	busy              bool
}

// current reports whether the value is recent enough to pass a step. One failed read does not make it stale.
func (s *source[T]) current(period time.Duration) bool {
	return time.Since(s.read) <= 2*period+countTimeout
}

// NewMeasurer returns a Measurer. It measures only while Run is running.
func NewMeasurer(cluster *Cluster) *Measurer {
	return &Measurer{cluster: cluster, slots: fair.NewSlots(maxReads, spareReads), watches: map[subject]*watch{}}
}

// Run returns when ctx has ended and all reads have stopped. It may then be called again.
func (m *Measurer) Run(ctx context.Context) error {
	m.mu.Lock()
	m.ctx = ctx
	m.began = time.Now()
	m.mu.Unlock()
	<-ctx.Done()
	m.mu.Lock()
	m.ctx = nil
	clear(m.watches)
	m.mu.Unlock()
	m.running.Wait()
	return nil
}

// Began returns when this controller manager became the leader, or now if Run has yet to start. m may be nil.
func (m *Measurer) Began() time.Time {
	if m == nil {
		return time.Time{}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx == nil {
		return time.Now()
	}
	return m.began
}

// Measure returns the latest measurement, and keeps it up to date for a few seconds. It does not block. trial is
// empty for a workload whose traffic is not divided; then only checks.Query is evaluated. A nil Measurer sees no
// traffic.
func (m *Measurer) Measure(namespace, trial string, checks rollout.Checks) Measurement {
	if m == nil || (trial == "" && checks.Query == "") {
		return Measurement{Counted: true}
	}
	of := subject{namespace, trial, checks.Query}
	m.mu.Lock()
	defer m.mu.Unlock()
	w := m.watches[of]
	if w == nil {
		w = &watch{}
		if ctx := m.ctx; ctx != nil {
			m.watches[of] = w
			m.refresh(ctx, of, w)
			m.running.Go(func() { m.follow(ctx, of, w) })
		}
	}
	w.wanted = time.Now()
	out := w.measurement()
	out.Counted = out.Counted || trial == ""
	return out
}

func (m *Measurer) follow(ctx context.Context, of subject, w *watch) {
	for wait.Sleep(ctx, countPeriod) {
		m.mu.Lock()
		wanted := time.Since(w.wanted) < idleTimeout
		if wanted {
			m.refresh(ctx, of, w)
		} else {
			delete(m.watches, of)
		}
		m.mu.Unlock()
		if !wanted {
			return
		}
	}
}

// refresh starts the reads that are due. Each is independent, so that a silent proxy does not delay the others.
func (m *Measurer) refresh(ctx context.Context, of subject, w *watch) {
	if of.query != "" {
		w.query.start(m, queryPeriod, func() (string, error) { return m.cluster.query(ctx, of.namespace, of.query) })
	}
	if of.trial == "" {
		return
	}
	pods := m.cluster.proxies()
	previous := w.proxies
	w.proxies = make(map[string]*source[rollout.Counts], len(pods))
	w.period = max(countPeriod, time.Duration(len(pods))*perProxy)
	for _, pod := range pods {
		s := previous[pod.Name]
		if s == nil {
			s = &source[rollout.Counts]{}
		}
		w.proxies[pod.Name] = s
		s.start(m, w.period, func() (rollout.Counts, error) {
			release, err := m.slots.Acquire(ctx, of.namespace)
			if err != nil {
				return rollout.Counts{}, err
			}
			defer release()
			return m.cluster.counts(ctx, pod.Name, of.namespace, of.trial)
		})
	}
}

// start begins a read if one is due. The caller holds the Measurer's lock.
func (s *source[T]) start(m *Measurer, period time.Duration, read func() (T, error)) {
	if s.busy || time.Since(s.last) < period {
		return
	}
	s.busy = true
	s.last = time.Now()
	if s.first.IsZero() {
		s.first = s.last
	}
	m.running.Go(func() {
		value, err := read()
		m.mu.Lock()
		defer m.mu.Unlock()
		s.busy = false
		s.err = err
		if err == nil {
			s.value = value
			s.read = time.Now()
		}
	})
}

func (w *watch) measurement() Measurement {
	out := Measurement{Queried: w.query.current(queryPeriod), Series: w.query.value}
	if w.query.err != nil {
		out.QueryError = "the query failed: " + printable(w.query.err.Error())
	}
	var current, awaited int
	for _, name := range slices.Sorted(maps.Keys(w.proxies)) {
		s := w.proxies[name]
		out.New.Add(&s.value.New)
		out.Stable.Add(&s.value.Stable)
		if s.current(w.period) {
			current++
			continue
		}
		if time.Since(instant.Latest(s.first, s.read)) < proxyGrace {
			awaited++
		}
		if s.err != nil && out.CountError == "" {
			out.CountError = fmt.Sprintf("the ingress proxy %s could not be read: %s", name, printable(s.err.Error()))
		}
	}
	anyReadable := current > 0 || len(w.proxies) == 0
	out.Counted = w.proxies != nil && awaited == 0 && anyReadable
	return out
}
