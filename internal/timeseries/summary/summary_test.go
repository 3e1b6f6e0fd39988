package summary_test

import (
	"context"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/musterhq/muster/internal/timeseries"
	"github.com/musterhq/muster/internal/timeseries/summary"
	summaryv1 "github.com/musterhq/muster/proto/muster/summary/v1"
)

const (
	byWorkload = "sum by (namespace, workload, workload_kind) "
	byRoute    = "sum by (namespace, kind, name) "
)

// definitions has the meaning of each metric.
var definitions = map[string]string{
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

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func nodeSeries() (all []labels.Labels) {
	add := func(name string, pairs ...string) {
		all = append(all, labels.FromStrings(append(pairs, "__name__", name, "node", "n1")...))
	}
	add("node_memory_MemTotal_bytes")
	add("node_memory_MemAvailable_bytes")
	for i := range 4 {
		for _, mode := range []string{"user", "system", "idle", "iowait", "steal"} {
			add("node_cpu_seconds_total", "cpu", fmt.Sprint(i), "mode", mode)
		}
		for _, name := range []string{"cpu_usage_seconds_total", "memory_working_set_bytes", "network_receive_bytes_total", "network_transmit_bytes_total"} {
			add("container_"+name, "namespace", "shop", "pod", fmt.Sprint(i), "workload", fmt.Sprint(i/2), "workload_kind", "Job")
			add("container_"+name, "namespace", "bare", "pod", fmt.Sprint(i))
		}
		add("muster_ingress_requests_total", "namespace", "shop", "kind", "Ingress", "name", "web", "code", fmt.Sprint(i+2, "xx"))
	}
	return all
}

// recorded returns the last ten minutes of node n1, with gaps and counter resets.
func recorded(t *testing.T) *timeseries.Store {
	store, err := timeseries.Open(timeseries.Config{Dir: t.TempDir(), MinFreeBytes: 1})
	check(t, err)
	random := rand.New(rand.NewPCG(1, 2))
	batch := store.NewBatch()
	values := map[labels.Labels]float64{}
	for range 40 {
		time.Sleep(15 * time.Second)
		batch.Begin(time.Now())
		for _, l := range nodeSeries() {
			values[l] += random.Float64()
			if random.IntN(8) == 0 {
				values[l] = random.Float64() / 4
			}
			if l.Get("__name__") == "node_memory_MemTotal_bytes" {
				values[l] = 100
			}
			if random.IntN(4) > 0 {
				batch.Add(l, values[l])
			}
		}
		check(t, batch.Commit())
	}
	return store
}

func bySeries(s summary.Summary) map[string]float64 {
	out := map[string]float64{}
	for key, value := range s {
		out[key.Labels("n1").String()] += value
	}
	return out
}

func TestReadAgreesWithPromQL(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		at := time.Now()
		store := recorded(t)
		engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 1e6, Timeout: time.Minute})
		for ; time.Until(at) < time.Minute; at = at.Add(7 * time.Second) {
			want := map[string]float64{}
			for name, expression := range definitions {
				query, err := engine.NewInstantQuery(t.Context(), store, nil, expression, at)
				check(t, err)
				vector, err := query.Exec(t.Context()).Vector()
				check(t, err)
				for _, s := range vector {
					want[labels.NewBuilder(s.Metric).Set("__name__", name).Labels().String()] = s.F
				}
			}
			got, err := summary.Read(t.Context(), store, "n1", at)
			check(t, err)
			if !maps.EqualFunc(bySeries(got), want, func(a, b float64) bool { return math.Abs(a-b) < 1e-9 }) {
				t.Fatalf("at %v: got %v, want %v", at, bySeries(got), want)
			}
		}
	})
}

// responder is a connection with a fixed response.
type responder struct {
	grpc.ClientConnInterface
	response *summaryv1.SummarizeResponse
}

func (r responder) Invoke(_ context.Context, _ string, _, reply any, _ ...grpc.CallOption) error {
	proto.Merge(reply.(proto.Message), r.response)
	return nil
}

func TestSummaryIsIndependentOfTheClocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		service := summary.Service{Node: "n1", Store: recorded(t)}
		want, err := summary.Read(t.Context(), service.Store, "n1", time.Now().Add(-20*time.Second))
		check(t, err)
		for _, skew := range []time.Duration{0, time.Minute, -time.Hour, 24 * time.Hour} {
			now := time.Now().Add(skew).UnixMilli()
			response, err := service.Summarize(t.Context(), &summaryv1.SummarizeRequest{Time: now - 20_000, Now: now})
			check(t, err)
			got, err := summary.Fetch(t.Context(), responder{response: response}, time.Now())
			if err != nil || len(got) == 0 || !maps.Equal(got, want) {
				t.Errorf("with a skew of %v: got %v, %v, want %v", skew, got, err, want)
			}
		}
	})
}

func TestFetchChecksTheResponse(t *testing.T) {
	const cores = summaryv1.Metric_METRIC_NODE_CPU_CORES
	subject := func(name string, metric summaryv1.Metric, values ...float64) *summaryv1.Subject {
		return &summaryv1.Subject{Name: name, Metrics: []summaryv1.Metric{metric}, Values: values}
	}
	fetch := func(subjects ...*summaryv1.Subject) (summary.Summary, error) {
		return summary.Fetch(t.Context(), responder{response: &summaryv1.SummarizeResponse{Subjects: subjects}}, time.Now())
	}
	got, err := fetch(subject("n2", cores, 4), subject("", 0, 1), subject("", -1, 1), subject("", 99, 1),
		subject("a", cores, -1), subject("b", cores, math.NaN()), subject("c", cores, math.Inf(1)))
	want := map[string]float64{`{__name__="muster_node_cpu_cores", node="n1"}`: 4}
	if err != nil || !maps.Equal(bySeries(got), want) {
		t.Errorf("got %v, %v, want %v", bySeries(got), err, want)
	}
	invalid := map[string][]*summaryv1.Subject{"no value": {subject("", cores)}, "a long name": {subject(strings.Repeat("x", 513), cores, 1)}}
	for i := range 20_001 {
		invalid["too many values"] = append(invalid["too many values"], subject(fmt.Sprint(i), cores, 1))
	}
	for name, subjects := range invalid {
		if _, err := fetch(subjects...); err == nil {
			t.Errorf("a response with %s was accepted", name)
		}
	}
}
