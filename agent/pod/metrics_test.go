package pod_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/agent/pod"
)

func TestStartLatencyIsNotRecordedForAdoptedPods(t *testing.T) {
	inBubble(t, []string{"busybox"}, func(t *testing.T, r *rig) {
		for round, want := range []map[string]uint64{
			{"create": 1, "kubelet_pod_start_duration_seconds": 1, "kubelet_pleg_relist_duration_seconds": 4, "kubelet_pleg_relist_interval_seconds": 3},
			{"create": 1, "kubelet_pod_start_duration_seconds": 0, "kubelet_pleg_relist_duration_seconds": 4, "kubelet_pleg_relist_interval_seconds": 3},
		} {
			r.end()
			registry := prometheus.NewRegistry()
			r.metrics = pod.NewMetrics(registry)
			r.start()
			if round == 0 {
				r.apply(simple("web", "serve"))
			}
			begin := time.Now()
			r.after(3*time.Minute + time.Second)
			got := map[string]uint64{}
			families, err := registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range families {
				for _, m := range f.GetMetric() {
					name := f.GetName()
					for _, l := range m.GetLabel() {
						name = l.GetValue()
					}
					got[name] = m.GetHistogram().GetSampleCount() + uint64(m.GetGauge().GetValue())
				}
			}
			for name, count := range want {
				if got[name] != count {
					t.Errorf("start %d: %s is %d, want %d", round, name, got[name], count)
				}
			}
			if got["sync"] < 3 {
				t.Errorf("start %d: %d passes after the first", round, got["sync"])
			}
			if seen := got["kubelet_pleg_last_seen_seconds"]; seen != uint64(begin.Add(3*time.Minute).Unix()) {
				t.Errorf("start %d: last seen at %d", round, seen)
			}
		}
	})
}
