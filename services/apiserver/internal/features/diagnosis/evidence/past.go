package evidence

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/prometheus/storage"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

const (
	// lookBack is how far back the requests of a backend are read at most.
	lookBack = 24 * time.Hour
	// maxPastBackends limits the backends whose past one call reads. The others follow in later calls.
	maxPastBackends = 20
	// A past keeps its first and its last keptIntervals, and merges the others into one.
	keptIntervals = 60
)

// past has the requests of one backend on one node, from before the usual measurements up to a time. It is read once, and
// each later measurement extends it.
type past struct {
	intervals []diagnosis.Interval
	until     time.Time
	// used is when a search last needed the past.
	used time.Time
}

// unsettled returns the backends that have ever failed, and whose measurements have too few successes to show that the
// failures are over. Backends with measured failures come first.
func unsettled(routes []diagnosis.RouteTraffic, everFailed map[routeKey]bool) []routeKey {
	succeeded := map[routeKey]int{}
	failed := map[routeKey]int{}
	for _, t := range routes {
		if key := keyOf(t); everFailed[key] {
			for _, i := range t.Intervals {
				succeeded[key] += i.Succeeded()
				failed[key] += i.Requests - i.Succeeded()
			}
		}
	}
	keys := slices.DeleteFunc(slices.Collect(maps.Keys(everFailed)), func(key routeKey) bool {
		return key.name == "" || succeeded[key] >= diagnosis.RecentSuccesses
	})
	slices.SortFunc(keys, func(a, b routeKey) int {
		return cmp.Or(cmp.Compare(failed[b], failed[a]), cmp.Compare(a.namespace, b.namespace), cmp.Compare(a.name, b.name))
	})
	return keys
}

// addPastFailures adds the backends whose past on a node ends with failures. A proxy that restarts loses its counters.
func (r *Reader) addPastFailures(everFailed map[routeKey]bool, node string) {
	r.collector.mu.Lock()
	defer r.collector.mu.Unlock()
	for key, p := range r.collector.node(node).past {
		if n := len(p.intervals); n > 0 && len(p.intervals[n-1].Faults) > 0 {
			everFailed[key] = true
		}
	}
}

// withPast replaces the measurements of some backends with their past. That takes all measured nodes, because any of them
// may have seen the success that ended a failure.
func (r *Reader) withPast(routes []diagnosis.RouteTraffic, keys []routeKey, measured []string) []diagnosis.RouteTraffic {
	r.collector.mu.Lock()
	defer r.collector.mu.Unlock()
	complete := map[routeKey]bool{}
	var pasts []diagnosis.RouteTraffic
	for _, key := range keys {
		found, ok := r.pastOf(key, measured)
		if ok {
			complete[key] = true
			pasts = append(pasts, found...)
		}
	}
	routes = slices.DeleteFunc(routes, func(t diagnosis.RouteTraffic) bool { return complete[keyOf(t)] })
	return append(routes, pasts...)
}

// pastOf must be called with the lock held.
func (r *Reader) pastOf(key routeKey, measured []string) (found []diagnosis.RouteTraffic, complete bool) {
	complete = true
	for _, name := range measured {
		p := r.collector.node(name).past[key]
		if p == nil {
			complete = false
			r.wantPast(name, key)
			continue
		}
		p.used = r.now
		if len(p.intervals) > 0 {
			found = append(found, key.traffic(p.intervals))
		}
	}
	return found, complete
}

func (r *Reader) wantPast(name string, key routeKey) {
	if r.resting(name) {
		return
	}
	if w := r.wantsOf(name); len(w.past) < maxPastBackends {
		w.past = append(w.past, key)
	}
}

// readPast reads the past of some backends from a node's metrics history.
func readPast(ctx context.Context, history storage.Queryable, keys []routeKey, now time.Time) (map[routeKey]*past, error) {
	var namespaces, names []string
	pasts := map[routeKey]*past{}
	for _, key := range keys {
		namespaces = append(namespaces, key.namespace)
		names = append(names, key.name)
		pasts[key] = &past{until: now, used: now}
	}
	from := now.Add(-lookBack)
	all, err := selectSeries(ctx, history, from, now, oneOf("__name__", trafficMetrics), oneOf("namespace", namespaces), oneOf("name", names))
	if status.Code(err) == codes.Unimplemented || (err == nil && len(all) == 0) {
		return pasts, nil
	}
	if errors.Is(err, timeseries.ErrLimit) && len(keys) > 1 {
		return readPast(ctx, history, keys[:len(keys)/2], now)
	}
	if err != nil {
		return nil, err
	}
	pulse, err := selectSeries(ctx, history, from, now, oneOf("__name__", []string{pulseMetric}))
	if err != nil {
		return nil, err
	}
	for _, t := range reduce(append(all, pulse...), "", from, now).Routes {
		if p := pasts[keyOf(t)]; p != nil {
			p.extend(t.Intervals, now)
		}
	}
	return pasts, nil
}

// extendPast adds a node's last measurements to its pasts. It drops a past that is not needed, or would have a gap.
func (n *node) extendPast() {
	m := n.measured.value
	maps.DeleteFunc(n.past, func(_ routeKey, p *past) bool {
		return m.at.Sub(p.used) > time.Hour || m.at.Sub(p.until) > diagnosis.RecentPeriod-2*interval
	})
	if len(n.past) == 0 {
		return
	}
	recent := map[routeKey][]diagnosis.Interval{}
	for _, t := range m.Routes {
		recent[keyOf(t)] = t.Intervals
	}
	for key, p := range n.past {
		p.extend(recent[key], m.at)
	}
}

// extend replaces the slice, because searches may still read it.
func (p *past) extend(recent []diagnosis.Interval, now time.Time) {
	all := slices.Clone(p.intervals)
	for _, i := range recent {
		if len(all) == 0 || i.End.After(all[len(all)-1].End) {
			all = append(all, i)
		}
	}
	all = slices.DeleteFunc(all, func(i diagnosis.Interval) bool { return now.Sub(i.End) > lookBack })
	all = diagnosis.Recent(all, now)
	if len(all) > 2*keptIntervals+1 {
		last := len(all) - keptIntervals
		all = slices.Concat(all[:keptIntervals], []diagnosis.Interval{merge(all[keptIntervals:last])}, all[last:])
	}
	p.intervals = slices.Clone(all) // The copy releases the intervals that were dropped.
	p.until = now
}

func merge(intervals []diagnosis.Interval) diagnosis.Interval {
	sum := diagnosis.Interval{Start: intervals[0].Start, End: intervals[len(intervals)-1].End}
	for _, i := range intervals {
		sum.Requests += i.Requests
		for fault, n := range i.Faults {
			sum.Faults = plus(sum.Faults, fault, n)
		}
	}
	return sum
}
