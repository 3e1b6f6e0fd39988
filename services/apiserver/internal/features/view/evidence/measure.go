package evidence

import (
	"context"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"

	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/services/apiserver/internal/features/view/problems"
)

// Window is how far back the measurements reach.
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
	killsMetric    = "container_oom_events_total"
	volumePrefix   = "kubelet_volume_stats_"
)

// serverErrors is a value of the label code. A tally counts it like a fault, until reconcile replaces it.
const serverErrors = "5xx"

var selector = labels.MustNewMatcher(labels.MatchRegexp, "__name__", strings.Join([]string{
	requestsMetric, streamsMetric, errorsMetric, killsMetric, volumePrefix + "capacity_bytes", volumePrefix + "available_bytes",
	volumePrefix + "used_bytes", volumePrefix + "inodes", volumePrefix + "inodes_free",
}, "|"))

type sample struct {
	at    time.Time
	value float64
}

// measure reads a node's metrics history.
func measure(ctx context.Context, history storage.Queryable, node string, now time.Time) (problems.Measurements, error) {
	from := now.Add(-Window)
	querier, err := history.Querier(from.UnixMilli(), now.UnixMilli())
	if err != nil {
		return problems.Measurements{}, err
	}
	defer func() { _ = querier.Close() }()
	t := tally{node: node, from: from, now: now, routes: map[routeKey]map[time.Time]*problems.Interval{}, volumes: map[[2]string]*problems.VolumeUsage{}}
	set := querier.Select(timeseries.WithBudget(ctx, maxBytes), false, nil, selector)
	var samples []sample
	var it chunkenc.Iterator
	for set.Next() {
		samples = samples[:0]
		for it = set.At().Iterator(it); it.Next() == chunkenc.ValFloat; {
			if ms, value := it.At(); !math.IsNaN(value) && ms >= from.UnixMilli() { // NaN ends a series.
				samples = append(samples, sample{time.UnixMilli(ms), value})
			}
		}
		if len(samples) > 0 {
			t.add(set.At().Labels(), samples)
		}
	}
	return t.result(), set.Err()
}

type routeKey struct{ kind, namespace, name, service string }

// tally reduces the series of a node.
type tally struct {
	node      string
	from, now time.Time
	// routes has the intervals by their end, and volumes is by namespace and PVC.
	routes  map[routeKey]map[time.Time]*problems.Interval
	volumes map[[2]string]*problems.VolumeUsage
	kills   []problems.Kill
}

func (t *tally) add(l labels.Labels, samples []sample) {
	switch name := l.Get("__name__"); name {
	case requestsMetric, streamsMetric, errorsMetric:
		key := routeKey{l.Get("kind"), l.Get("namespace"), l.Get("name"), l.Get("service")}
		for _, rise := range t.rises(samples) {
			t.count(key, rise, l.Get("reason"))
			if l.Get("code") == serverErrors {
				t.count(key, rise, serverErrors)
			}
		}
	case killsMetric:
		if rises := t.rises(samples); len(rises) > 0 {
			at := rises[len(rises)-1].at
			t.kills = append(t.kills, problems.Kill{Namespace: l.Get("namespace"), Pod: l.Get("pod"), Container: l.Get("container"), At: at})
		}
	default:
		if last := samples[len(samples)-1]; t.now.Sub(last.at) < maxGaugeAge {
			t.setVolume(l.Get("namespace"), l.Get("persistentvolumeclaim"), strings.TrimPrefix(name, volumePrefix), last)
		}
	}
}

// rises returns the increases of a counter. A series that begins within the window has risen from zero, because the proxy
// creates a series with its first failure.
func (t *tally) rises(samples []sample) (rises []sample) {
	previous := 0.0
	if samples[0].at.Sub(t.from) <= 2*interval {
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

// count adds requests to a route, or failures if fault is set.
func (t *tally) count(key routeKey, rise sample, fault string) {
	if t.routes[key] == nil {
		t.routes[key] = map[time.Time]*problems.Interval{}
	}
	i := t.routes[key][rise.at]
	if i == nil {
		i = &problems.Interval{Start: rise.at.Add(-interval), End: rise.at}
		t.routes[key][rise.at] = i
	}
	n := int(min(rise.value, math.MaxInt32))
	switch {
	case fault == "":
		i.Requests += n
	case i.Faults == nil:
		i.Faults = map[string]int{fault: n}
	default:
		i.Faults[fault] += n
	}
}

func (t *tally) setVolume(namespace, claim, metric string, s sample) {
	key := [2]string{namespace, claim}
	if t.volumes[key] == nil {
		t.volumes[key] = &problems.VolumeUsage{Node: t.node, Namespace: namespace, Claim: claim, At: s.at}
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

func (t *tally) result() problems.Measurements {
	out := problems.Measurements{Kills: t.kills}
	for key, byEnd := range t.routes {
		traffic := problems.RouteTraffic{Kind: key.kind, Namespace: key.namespace, Name: key.name, Service: key.service}
		for _, end := range slices.SortedFunc(maps.Keys(byEnd), time.Time.Compare) {
			traffic.Intervals = append(traffic.Intervals, reconcile(*byEnd[end]))
		}
		out.Routes = append(out.Routes, traffic)
	}
	for _, key := range slices.SortedFunc(maps.Keys(t.volumes), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		out.Volumes = append(out.Volumes, *t.volumes[key])
	}
	return out
}

// reconcile attributes the 5xx responses without a fault to the backend. The proxy records no fault if a client disconnects
// when it sees the status.
func reconcile(i problems.Interval) problems.Interval {
	unexplained := i.Faults[serverErrors]
	delete(i.Faults, serverErrors)
	for _, n := range i.Faults {
		unexplained -= n
	}
	if unexplained > 0 {
		i.Faults[problems.FaultBackend] += unexplained
	}
	return i
}
