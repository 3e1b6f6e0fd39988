package evidence

import (
	"maps"
	"slices"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

// NodeState is whether a node can be queried.
type NodeState int

// The states of a node.
const (
	// Gone is a node that has been down for so long that its measurements would not count, or that has yet to start.
	Gone NodeState = iota
	// Down is a node that has failed recently.
	Down
	Up
)

// Reader implements diagnosis.Evidence for one search, and records what is missing or outdated. It is not safe for
// concurrent use.
type Reader struct {
	collector *Collector
	nodes     map[string]NodeState
	now       time.Time
	wanted    map[string]*wants // by node
}

// wants is what a search needs from one node.
type wants struct {
	measurements bool
	// past has the most urgent backend first.
	past      []routeKey
	ports     map[diagnosis.PodPort]bool
	logs      map[diagnosis.Log]bool
	throttled map[diagnosis.PodContainer]bool
	activity  map[diagnosis.Period]bool
}

func (w *wants) empty() bool {
	return !w.measurements && len(w.past)+len(w.ports)+len(w.logs)+len(w.throttled)+len(w.activity) == 0
}

// without returns the wants for which a node has no fresh result.
func (w *wants) without(n *node, now time.Time) *wants {
	if now.Sub(n.failed) < interval {
		return &wants{}
	}
	rest := &wants{
		measurements: w.measurements && !n.measured.fresh(now),
		past:         slices.DeleteFunc(slices.Clone(w.past), func(key routeKey) bool { return n.past[key] != nil }),
		ports:        maps.Clone(w.ports),
		logs:         maps.Clone(w.logs),
		throttled:    maps.Clone(w.throttled),
		activity:     maps.Clone(w.activity),
	}
	maps.DeleteFunc(rest.ports, func(port diagnosis.PodPort, _ bool) bool { return n.ports[port].fresh(now) })
	maps.DeleteFunc(rest.logs, func(log diagnosis.Log, _ bool) bool { return n.logs[log].fresh(now) })
	maps.DeleteFunc(rest.throttled, func(c diagnosis.PodContainer, _ bool) bool { return n.throttled[c].fresh(now) })
	maps.DeleteFunc(rest.activity, func(p diagnosis.Period, _ bool) bool { return n.activity[p].fresh(now) })
	return rest
}

// Reader returns a Reader for a cluster with these nodes.
func (c *Collector) Reader(nodes map[string]NodeState, now time.Time) *Reader {
	return &Reader{collector: c, nodes: nodes, now: now, wanted: map[string]*wants{}}
}

// Lacks reports whether Collector.Fetch has anything to collect for the search.
func (r *Reader) Lacks() bool { return len(r.wanted) > 0 }

func (r *Reader) wantsOf(name string) *wants {
	if r.wanted[name] == nil {
		r.wanted[name] = &wants{
			ports:     map[diagnosis.PodPort]bool{},
			logs:      map[diagnosis.Log]bool{},
			throttled: map[diagnosis.PodContainer]bool{},
			activity:  map[diagnosis.Period]bool{},
		}
	}
	return r.wanted[name]
}

// resting reports whether a node must not be called now. It must be called with the lock held.
func (r *Reader) resting(name string) bool {
	return r.nodes[name] == Down || r.now.Sub(r.collector.node(name).failed) < interval
}

// read returns a node's result, and whether that may be outdated. want adds the result to the node's wants.
func read[V any](r *Reader, name string, get func(*node) result[V], want func(*wants)) (value V, silent bool) {
	state := r.nodes[name]
	if state == Gone {
		return value, false
	}
	r.collector.mu.Lock()
	defer r.collector.mu.Unlock()
	known := get(r.collector.node(name))
	resting := r.resting(name)
	if !known.fresh(r.now) && !resting {
		want(r.wantsOf(name))
	}
	if !known.usable(r.now) {
		return value, true
	}
	return known.value, resting && !known.fresh(r.now)
}

// Measurements implements diagnosis.Evidence.
func (r *Reader) Measurements() (all diagnosis.Measurements, silent []string) {
	var measured []string
	everFailed := map[routeKey]bool{}
	for _, name := range slices.Sorted(maps.Keys(r.nodes)) {
		get := func(n *node) result[measurements] { return n.measured }
		m, missing := read(r, name, get, func(w *wants) { w.measurements = true })
		if missing {
			silent, all.Lost = append(silent, name), all.Lost || !r.neverMeasured(name)
		}
		all.Routes, all.Kills, all.Volumes = append(all.Routes, m.Routes...), append(all.Kills, m.Kills...), append(all.Volumes, m.Volumes...)
		if !m.at.IsZero() {
			measured = append(measured, name)
			maps.Copy(everFailed, m.everFailed)
			r.addPastFailures(everFailed, name)
		}
	}
	if len(everFailed) > 0 {
		all.Routes = r.withPast(all.Routes, unsettled(all.Routes, everFailed), measured)
	}
	return all, silent
}

// neverMeasured reports whether a node has had a whole Window to respond, and has never done so.
func (r *Reader) neverMeasured(name string) bool {
	r.collector.mu.Lock()
	defer r.collector.mu.Unlock()
	n := r.collector.node(name)
	return n.measured.renew.IsZero() && r.now.Sub(n.known) > Window
}

// Port implements diagnosis.Evidence.
func (r *Reader) Port(port diagnosis.PodPort) diagnosis.PortState {
	get := func(n *node) result[diagnosis.PortState] { return n.ports[port] }
	state, silent := read(r, port.Node, get, func(w *wants) { w.ports[port] = true })
	state.Silent = silent
	return state
}

// Log implements diagnosis.Evidence.
func (r *Reader) Log(log diagnosis.Log) []string {
	if log.Workload.Name != "" && log.Node == "" {
		return r.archivedLog(log)
	}
	lines, _ := read(r, log.Node, func(n *node) result[[]string] { return n.logs[log] }, func(w *wants) { w.logs[log] = true })
	return lines
}
