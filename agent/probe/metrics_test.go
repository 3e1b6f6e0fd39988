package probe_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/agent/probe"
)

func TestMetricsAreDeletedWithTheirPod(t *testing.T) {
	registry := prometheus.NewRegistry()
	m := probe.NewMetrics(registry)
	m.Of("default", "web", "u1", "main")(probe.Readiness, probe.Successful, time.Second)
	m.Of("default", "db", "u2", "main")(probe.Liveness, probe.Failed, time.Second)
	count := func() (n int) {
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range families {
			n += len(f.GetMetric())
		}
		return n
	}
	if got := count(); got != 3 { // How long a failed probe took says nothing.
		t.Errorf("%d series, want 3", got)
	}
	m.Forget("default", "web", "u1")
	if got := count(); got != 1 {
		t.Errorf("%d series after a pod's end, want 1", got)
	}
}
