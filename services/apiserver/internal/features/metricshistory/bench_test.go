package metricshistory_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/record"
)

// sizes are the numbers of nodes. Each node has 30 pods, and each workload has three.
var sizes = []int{3, 30}

// populate creates the nodes and pods, and returns the CPU series of each node.
func populate(c *cluster, nodes int) map[*member][]labels.Labels {
	all := map[*member][]labels.Labels{}
	for i := range nodes {
		name := fmt.Sprint("n", i)
		node := c.node(name)
		for j := range 30 {
			workload := fmt.Sprint("w", i/3*30+j)
			c.put("deployments.apps", deployment("shop", workload, 3))
			all[node] = append(all[node], series(cpu, c.pod("shop", workload, name)...))
		}
	}
	return all
}

// BenchmarkWorkloadDay queries one workload's CPU usage over a day, through three servers and its three nodes.
// The members share the process and use no TLS.
func BenchmarkWorkloadDay(b *testing.B) {
	for _, nodes := range sizes {
		b.Run(fmt.Sprintf("pods=%d", nodes*30), func(b *testing.B) {
			c := newCluster(b, "shop")
			all, servers := populate(c, nodes), []*member{c.server("s1"), c.server("s2"), c.server("s3")}
			var placements []labels.Labels
			check(b, new(record.Objects).Sample(c.replica.Store().View(), func(l labels.Labels, _ float64) {
				if l.Get("__name__") == record.Placement || l.Get("namespace") == "kube-system" {
					placements = append(placements, l)
				}
			}))
			start := time.Now().Add(-24 * time.Hour).Truncate(time.Minute)
			for i := range 24*240 + 40 { // until after the benchmark
				at := start.Add(time.Duration(i) * 15 * time.Second)
				for node, series := range all {
					node.record(b, at, float64(i)*1.37, series...)
				}
				for _, s := range servers {
					s.record(b, at, float64(start.Unix()), placements...) // The cluster was created at start.
				}
			}
			servers[0].history.MarkRecorded()
			for b.Loop() {
				code, body := servers[0].get(b, "shop", "api/v1/query_range", "start", ago(24*time.Hour), "end", ago(0), "step", "1m",
					"query", `sum by (pod) (rate(`+cpu+`{namespace="shop",workload="w0"}[5m]))`)
				if code != http.StatusOK || strings.Count(body, `"],[`) < 3*1400 {
					b.Fatalf("%d %.300s", code, body)
				}
			}
			if len(c.dialed) != 3*b.N {
				b.Errorf("%d queries made %d calls to nodes", b.N, len(c.dialed))
			}
		})
	}
}

// BenchmarkIdleSample is the work of a server for each sample of unchanged objects.
func BenchmarkIdleSample(b *testing.B) {
	for _, nodes := range sizes {
		b.Run(fmt.Sprintf("pods=%d", nodes*30), func(b *testing.B) {
			c := newCluster(b, "shop")
			populate(c, nodes)
			batch, at := c.server("s1").batch, time.Now()
			var objects record.Objects
			for b.Loop() {
				at = at.Add(15 * time.Second)
				batch.Begin(at)
				check(b, objects.Sample(c.replica.Store().View(), batch.Add))
				check(b, batch.Commit())
			}
		})
	}
}
