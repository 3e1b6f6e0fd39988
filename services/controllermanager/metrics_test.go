package controllermanager_test

import (
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/controllermanager"
)

func TestMetrics(t *testing.T) {
	inWorld(t, func(w *world) {
		registry := prometheus.NewRegistry()
		w.manageWith("a", func(c *controllermanager.Config) { c.Metrics = registry })
		create(w, &corev1.Namespace{Name: "shop"})
		time.Sleep(10 * time.Second)
		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}
		got := map[string]float64{}
		for _, family := range families {
			for _, m := range family.GetMetric() {
				got[family.GetName()+" "+m.GetLabel()[0].GetValue()] = m.GetCounter().GetValue() + m.GetGauge().GetValue()
			}
		}
		if got["leader_election_master_status kube-controller-manager"] != 1 || got["workqueue_adds_total namespace"] < 1 {
			t.Errorf("%v", got)
		}
		if depth, ok := got["workqueue_depth deployment"]; !ok || depth != 0 {
			t.Errorf("workqueue_depth of deployments: %v, %v", depth, ok)
		}
	})
}
