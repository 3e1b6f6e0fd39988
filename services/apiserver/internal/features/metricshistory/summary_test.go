package metricshistory_test

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestSummariesHaveOnlyTheNodesOwnCurrentSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const name = "n1"
		c := newCluster(t, "shop", "reused")
		s, node := c.server("s1"), c.node(name)
		s.run(t)
		usage := series(cpu, c.pod("shop", "web", name)...)
		foreign := series(cpu, c.pod("shop", "web", "n2")...)
		orphan := series(cpu, c.pod("deleted", "web", name)...)
		tenant := series(cpu, c.pod("reused", "former", name)...)
		for i := range 13 {
			if i == 9 {
				c.namespace("reused", time.Now())
				tenant = series(cpu, c.pod("reused", "current", name)...)
			}
			node.record(t, time.Now(), float64(i*15), usage, foreign, orphan, tenant)
			time.Sleep(15 * time.Second)
		}
		s.expect(t, "admin", `muster_node_up`, "1")
		s.expect(t, "admin", `round(muster_workload_cpu_usage_cores{workload="web"}, 0.01)`, "1")
		s.expect(t, "reused", `count(muster_workload_cpu_usage_cores{workload="current"})`, "1")
		s.expect(t, "reused", `muster_workload_cpu_usage_cores{workload="former"}`, "")
	})
}
