package evidence

import (
	"context"
	"iter"
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

// Window is how far back the measurements reach, except those of requests.
const Window = 5 * time.Minute

const (
	// maxGaugeAge excludes the volumes that are no longer mounted.
	maxGaugeAge = time.Minute
	// maxBytes limits the series of one node.
	maxBytes = 8 << 20
)

const (
	requestsMetric = "muster_ingress_requests_total"
	streamsMetric  = "muster_ingress_streams_total"
	errorsMetric   = "muster_ingress_errors_total"
	hungMetric     = "muster_ingress_hung_requests_total"
	ignoredMetric  = "muster_ingress_ignored_requests_total"
	endpointMetric = "muster_ingress_endpoint_errors_total"
	killsMetric    = "container_oom_events_total"
	volumePrefix   = "kubelet_volume_stats_"
	// pulseMetric has a sample whenever the node records anything.
	pulseMetric = "node_load1"
)

// trafficMetrics are the counters of a backend.
var trafficMetrics = []string{requestsMetric, streamsMetric, errorsMetric, hungMetric, ignoredMetric, endpointMetric}

var selector = oneOf("__name__", append([]string{
	killsMetric, pulseMetric,
	volumePrefix + "capacity_bytes", volumePrefix + "available_bytes", volumePrefix + "used_bytes",
	volumePrefix + "inodes", volumePrefix + "inodes_free",
}, trafficMetrics...))

func oneOf(label string, values []string) *labels.Matcher {
	quoted := make([]string, len(values))
	for i, value := range values {
		quoted[i] = regexp.QuoteMeta(value)
	}
	return labels.MustNewMatcher(labels.MatchRegexp, label, strings.Join(quoted, "|"))
}

// measurements is what one node has measured.
type measurements struct {
	diagnosis.Measurements
	at time.Time
	// everFailed has the backends that have had a failure since their proxy started.
	everFailed map[routeKey]bool
}

type sample struct {
	at    time.Time
	value float64
}

// measure reads a node's metrics history.
func measure(ctx context.Context, history storage.Queryable, node string, now time.Time) (measurements, error) {
	from := now.Add(-diagnosis.RecentPeriod)
	all, err := selectSeries(ctx, history, from, now, selector)
	return reduce(all, node, from, now), err
}

func selectSeries(ctx context.Context, history storage.Queryable, from, to time.Time, matchers ...*labels.Matcher) ([]storage.Series, error) {
	querier, err := history.Querier(from.UnixMilli(), to.UnixMilli())
	if err != nil {
		return nil, err
	}
	defer func() { _ = querier.Close() }()
	set := querier.Select(timeseries.WithBudget(ctx, maxBytes), false, nil, matchers...)
	var all []storage.Series
	for set.Next() {
		all = append(all, set.At())
	}
	return all, set.Err()
}

// reduce returns the measurements in a node's series.
func reduce(all []storage.Series, node string, from, now time.Time) measurements {
	t := tally{node: node, now: now, sampled: map[time.Time]bool{}, everFailed: map[routeKey]bool{},
		routes: map[routeKey]map[time.Time]*diagnosis.Interval{}, volumes: map[[2]string]*diagnosis.VolumeUsage{}}
	for _, samples := range decode(all, from) {
		for _, s := range samples {
			t.sampled[s.at] = true
		}
	}
	for l, samples := range decode(all, from) {
		t.add(l, samples)
	}
	return t.result()
}

// decode yields the series that have samples since a time. It reuses the slice.
func decode(all []storage.Series, from time.Time) iter.Seq2[labels.Labels, []sample] {
	return func(yield func(labels.Labels, []sample) bool) {
		var samples []sample
		var it chunkenc.Iterator
		for _, series := range all {
			samples = samples[:0]
			for it = series.Iterator(it); it.Next() == chunkenc.ValFloat; {
				if ms, value := it.At(); !math.IsNaN(value) && ms >= from.UnixMilli() { // NaN ends a series.
					samples = append(samples, sample{time.UnixMilli(ms), value})
				}
			}
			if len(samples) > 0 && !yield(series.Labels(), samples) {
				return
			}
		}
	}
}

type routeKey struct{ kind, namespace, name, service string }

func keyOf(t diagnosis.RouteTraffic) routeKey {
	return routeKey{t.Kind, t.Namespace, t.Name, t.Service}
}

func (k routeKey) traffic(intervals []diagnosis.Interval) diagnosis.RouteTraffic {
	return diagnosis.RouteTraffic{Kind: k.kind, Namespace: k.namespace, Name: k.name, Service: k.service, Intervals: intervals}
}

// tally reduces the series of a node.
type tally struct {
	node string
	now  time.Time
	// sampled has the times of all samples.
	sampled map[time.Time]bool
	// routes has the intervals by their end, and volumes is by namespace and PVC.
	routes  map[routeKey]map[time.Time]*diagnosis.Interval
	volumes map[[2]string]*diagnosis.VolumeUsage
	kills   []diagnosis.Kill

	everFailed map[routeKey]bool
}

func (t *tally) add(l labels.Labels, samples []sample) {
	switch name := l.Get("__name__"); name {
	case requestsMetric, streamsMetric, errorsMetric, hungMetric, ignoredMetric, endpointMetric:
		key := routeKey{l.Get("kind"), l.Get("namespace"), l.Get("name"), l.Get("service")}
		if name == errorsMetric || name == hungMetric {
			t.everFailed[key] = true
		}
		for _, rise := range t.rises(samples) {
			count(t.intervalOf(key, rise.at), l, int(min(rise.value, math.MaxInt32)))
		}
	case killsMetric:
		kill := diagnosis.Kill{Namespace: l.Get("namespace"), Pod: l.Get("pod"), Container: l.Get("container"), At: samples[0].at, Undated: true}
		if rises := t.rises(samples); len(rises) > 0 {
			kill.At, kill.Undated = rises[len(rises)-1].at, false
		}
		happened := !kill.Undated || samples[0].value > 0
		if happened && t.now.Sub(kill.At) <= Window {
			t.kills = append(t.kills, kill)
		}
	case pulseMetric:
	default:
		if last := samples[len(samples)-1]; t.now.Sub(last.at) < maxGaugeAge {
			t.setVolume(l.Get("namespace"), l.Get("persistentvolumeclaim"), strings.TrimPrefix(name, volumePrefix), last)
		}
	}
}

// recordedBefore reports whether the node took the two samples before a time.
func (t *tally) recordedBefore(at time.Time) bool {
	n := 0
	for other := range t.sampled {
		if other.Before(at) && at.Sub(other) < 3*interval {
			n++
		}
	}
	return n >= 2
}

// rises returns the increases of a counter. A series that begins while the node records has risen from zero, because the
// proxy creates a series with its first failure. After a gap in the history, the first value may be weeks old.
func (t *tally) rises(samples []sample) (rises []sample) {
	previous := 0.0
	if !t.recordedBefore(samples[0].at) {
		previous = samples[0].value
	}
	for _, s := range samples {
		if s.value < previous { // The counter was reset.
			previous = 0
		}
		if s.value > previous {
			rises = append(rises, sample{s.at, s.value - previous})
		}
		previous = s.value
	}
	return rises
}

func (t *tally) intervalOf(key routeKey, end time.Time) *diagnosis.Interval {
	if t.routes[key] == nil {
		t.routes[key] = map[time.Time]*diagnosis.Interval{}
	}
	if t.routes[key][end] == nil {
		t.routes[key][end] = &diagnosis.Interval{Start: end.Add(-interval), End: end}
	}
	return t.routes[key][end]
}

// count adds the increase of one of the trafficMetrics to an interval.
func count(i *diagnosis.Interval, l labels.Labels, n int) {
	switch l.Get("__name__") {
	case errorsMetric:
		i.Faults = plus(i.Faults, l.Get("reason"), n)
	case hungMetric:
		i.Faults = plus(i.Faults, diagnosis.FaultHung, n)
	case endpointMetric:
		i.Endpoints = plus(i.Endpoints, l.Get("endpoint"), n)
	case ignoredMetric:
		n = -n
		fallthrough
	default:
		i.Requests += n
	}
}

func plus(counts map[string]int, key string, n int) map[string]int {
	if counts == nil {
		counts = map[string]int{}
	}
	counts[key] += n
	return counts
}

func (t *tally) setVolume(namespace, claim, metric string, s sample) {
	key := [2]string{namespace, claim}
	if t.volumes[key] == nil {
		unknown := math.Inf(1) // A namespace's series limit may drop any series, which must not look like a full volume.
		t.volumes[key] = &diagnosis.VolumeUsage{
			Node: t.node, Namespace: namespace, Claim: claim, At: s.at, Available: unknown, InodesFree: unknown,
		}
	}
	switch v := t.volumes[key]; metric {
	case "capacity_bytes":
		v.Capacity = s.value
	case "available_bytes":
		v.Available = s.value
	case "used_bytes":
		v.Used = s.value
	case "inodes":
		v.Inodes = s.value
	case "inodes_free":
		v.InodesFree = s.value
	}
}

func (t *tally) result() measurements {
	out := measurements{Kills: t.kills, at: t.now, everFailed: t.everFailed}
	for key, byEnd := range t.routes {
		traffic := key.traffic(nil)
		for _, end := range slices.SortedFunc(maps.Keys(byEnd), time.Time.Compare) {
			interval := *byEnd[end]
			interval.Requests = max(interval.Requests, 0)
			traffic.Intervals = append(traffic.Intervals, interval)
		}
		out.Routes = append(out.Routes, traffic)
	}
	for _, key := range slices.SortedFunc(maps.Keys(t.volumes), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		out.Volumes = append(out.Volumes, *t.volumes[key])
	}
	return out
}
