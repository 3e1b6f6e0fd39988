package evidence

import (
	"testing"
	"time"

	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
)

var site = routeKey{"Ingress", "shop", "site", "web"}

func failedAt(at time.Time) diagnosis.Interval {
	return diagnosis.Interval{Start: at.Add(-interval), End: at, Requests: 1, Faults: map[string]int{"backend": 1}}
}

func TestOnlyUnsettledBackendsNeedTheirPast(t *testing.T) {
	for name, c := range map[string]struct {
		succeeded  int
		everFailed bool
		lacks      bool
	}{
		"quiet and healthy":      {0, false, false},
		"quiet after a failure":  {1, true, true},
		"served after a failure": {diagnosis.RecentSuccesses, true, false},
	} {
		var collector Collector
		m := measurements{at: end,
			Routes: []diagnosis.RouteTraffic{site.traffic([]diagnosis.Interval{{End: end, Requests: c.succeeded}})}}
		if c.everFailed {
			m.everFailed = map[routeKey]bool{site: true}
		}
		collector.node("n1").store(responses{measured: &m}, end, interval)
		r := collector.Reader(map[string]NodeState{"n1": Up}, end)
		r.Measurements()
		if r.Lacks() != c.lacks {
			t.Errorf("%s: Lacks is %t", name, r.Lacks())
		}
	}
}

func TestAPastCountsOnlyWithThoseOfAllNodes(t *testing.T) {
	var collector Collector
	m := measurements{at: end, everFailed: map[routeKey]bool{site: true}}
	failures := &past{intervals: []diagnosis.Interval{failedAt(end.Add(-time.Hour))}, until: end, used: end}
	collector.node("n1").store(responses{measured: &m, past: map[routeKey]*past{site: failures}}, end, interval)
	collector.node("n2").store(responses{measured: &measurements{at: end}}, end, interval)
	routes := func() int {
		all, _ := collector.Reader(map[string]NodeState{"n1": Up, "n2": Up}, end).Measurements()
		return len(all.Routes)
	}
	if routes() != 0 {
		t.Error("the failures count, although n2 may have seen a success")
	}
	collector.node("n2").store(responses{past: map[routeKey]*past{site: {until: end, used: end}}}, end, interval)
	if routes() != 1 {
		t.Error("the failures are missing")
	}
}

func TestFailuresOutlastTheCountersOfTheirProxy(t *testing.T) {
	var collector Collector
	failures := &past{intervals: []diagnosis.Interval{failedAt(end.Add(-time.Hour))}, until: end, used: end}
	collector.node("n1").store(responses{measured: &measurements{at: end}, past: map[routeKey]*past{site: failures}}, end, interval)
	all, _ := collector.Reader(map[string]NodeState{"n1": Up}, end).Measurements()
	if len(all.Routes) != 1 {
		t.Error("the failures are missing")
	}
}

func TestALongOutageTakesLittleMemory(t *testing.T) {
	const samples = 2000
	var p past
	var recent []diagnosis.Interval
	for i := range samples {
		at := end.Add(time.Duration(i) * interval)
		recent = append(recent[max(len(recent)-39, 0):], failedAt(at))
		p.extend(recent, at)
	}
	failed := 0
	for _, i := range p.intervals {
		failed += i.Faults["backend"]
	}
	if len(p.intervals) > 2*keptIntervals+1 || failed != samples || !p.intervals[0].End.Equal(end) {
		t.Errorf("%d intervals have %d failures since %s", len(p.intervals), failed, p.intervals[0].End)
	}
}
