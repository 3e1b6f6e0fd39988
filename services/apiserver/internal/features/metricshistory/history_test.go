package metricshistory_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory"
)

const (
	memory = "container_memory_working_set_bytes"
	cpu    = "container_cpu_usage_seconds_total"
)

func deployment(namespace, name string, replicas int32) *appsv1.Deployment {
	return &appsv1.Deployment{Namespace: namespace, Name: name, Spec: appsv1.DeploymentSpec{Replicas: &replicas}}
}

func ago(d time.Duration) string { return time.Now().Add(-d).Format(time.RFC3339) }

func TestRecordsObjectsAndProcess(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "shop")
		latency := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "apiserver_request_duration_seconds", Buckets: []float64{1}}, []string{"verb", "resource"})
		c.metrics.MustRegister(latency, prometheus.NewGauge(prometheus.GaugeOpts{Name: "apiserver_unlisted"}))
		latency.WithLabelValues("GET", "pods").Observe(0.5)
		latency.WithLabelValues("GET", "nodes").Observe(2)
		c.put("deployments.apps", deployment("shop", "web", 2))
		c.pod("shop", "db", "")
		s := c.server("s1")
		s.run(t)
		time.Sleep(16 * time.Second)
		s.expect(t, "shop", `kube_deployment_spec_replicas{deployment="web",job="kube-state-metrics"}`, "2")
		s.expect(t, "shop", `kube_pod_status_phase{workload="db",phase="Pending",node=""}`, "1")
		s.expect(t, "admin", `sort(apiserver_request_duration_seconds_bucket{server="s1",verb="GET",resource="",le=~"1.0|.Inf"})`, "1; 2")
		s.expect(t, "admin", `apiserver_unlisted`, "")

		c.put("deployments.apps", deployment("shop", "web", 3))
		c.delete("pods", "shop", "db-")
		time.Sleep(15 * time.Second)
		s.expect(t, "shop", `kube_deployment_spec_replicas`, "3")
		s.expect(t, "shop", `kube_pod_status_phase`, "")
	})
}

func TestServersAgree(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "shop")
		c.put("deployments.apps", deployment("shop", "web", 2))
		first, second := c.server("s1"), c.server("s2")
		stop := first.run(t)
		time.Sleep(67 * time.Second)
		second.run(t)
		time.Sleep(time.Minute)
		stop()
		time.Sleep(time.Minute)
		for _, s := range []*member{first, second, c.server("s3")} {
			s.expect(t, "admin", `count_over_time(kube_deployment_spec_replicas[1h])`, "12")
		}
		first.silent = true
		second.expect(t, "admin", `kube_deployment_spec_replicas`, "2; the results omit server s1: it is unreachable")
	})
}

func TestServerWithoutQuorumRecordsNoObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.replica.Leaderless = true
		s := c.server("s1")
		s.run(t)
		time.Sleep(20 * time.Second)
		s.expect(t, "admin", `count({__name__=~"up|kube_namespace_created"})`, "1")
	})
}

func TestOnlyNodesWithMatchingPodsAreContacted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "shop", "bank")
		c.namespace("kube-system", time.Now())
		c.node("n1")
		c.node("n2")
		c.node("n3")
		c.node("n4")
		c.pod("shop", "web", "n1")
		c.pod("shop", "db", "n2")
		c.pod("bank", "web", "n3")
		s := c.server("s1")
		stop := s.run(t)
		time.Sleep(20 * time.Second)
		c.delete("pods", "shop", "web-n1")
		time.Sleep(20 * time.Minute)
		contacts := func(user, query, want string, pairs ...string) {
			t.Helper()
			if got := c.contacted(func() { s.expect(t, user, query, "", pairs...) }); got != want {
				t.Errorf("%s contacted %q, want %q", query, got, want)
			}
		}
		contacts("admin", `rate(x{namespace="shop",workload="web"}[1h])`, "n1")
		contacts("admin", `x{namespace="shop",workload="web"}`, "")
		contacts("admin", `x{workload=~"w.*"}`, "n3")
		contacts("shop", `x`, "n2")
		contacts("admin", `x{namespace!="shop"}`, "n1 n2 n3 n4")
		contacts("admin", `node_load1{instance="n4"}`, "n4")
		contacts("shop", `muster_ingress_requests_total`, "n1 n2 n3 n4")
		contacts("admin", `kube_job_failed or workqueue_depth{job="kube-controller-manager"}`, "")
		// No server was recording then.
		contacts("admin", `x{namespace="shop"}`, "n1 n2 n3 n4", "time", ago(time.Hour))
		// The new pod has not been sampled yet.
		c.pod("shop", "web", "n4")
		contacts("shop", `x{workload="web"}`, "n4")
		// The pod exists only between two samples.
		c.pod("shop", "brief", "n3")
		c.delete("pods", "shop", "brief-n3")
		time.Sleep(time.Minute)
		contacts("shop", `x{workload="brief"}`, "n3")
		s.expect(t, "shop", `max_over_time(muster_workload_pods{workload="brief"}[1h])`, "0")
		// A crash leaves a gap, in which any node can have had the workload's pods.
		stop()
		time.Sleep(time.Minute)
		contacts("shop", `x{workload="db"}`, "n1 n2 n3 n4")
		s.run(t)
		time.Sleep(10 * time.Minute)
		contacts("shop", `rate(x{workload="db"}[1h])`, "n1 n2 n3 n4")
		contacts("shop", `x{workload="db"}`, "n2")
	})
}

func TestFailedNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.node("good").record(t, time.Now(), 7, series("node_load1", "node", "good"))
		c.node("old")
		c.node("silent").silent = true
		c.node("dead").silent = true
		c.put("nodes", &corev1.Node{Name: "dead", Status: corev1.NodeStatus{
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionUnknown}},
		}})
		s := c.server("s1")
		for _, delay := range []time.Duration{2 * time.Second, 0} {
			begin := time.Now()
			s.expect(t, "admin", "node_load1 + node_load1", "14; the results omit node dead: it is unreachable; "+
				"the results omit node old: its metrics history is disabled; the results omit node silent: it is unreachable")
			if took := time.Since(begin); took != delay {
				t.Errorf("the query took %s, want %s", took, delay)
			}
		}
		c.nodes["silent"].silent = false
		time.Sleep(15 * time.Second)
		s.expect(t, "admin", `node_load1{node="silent"}`, "")
	})
}

func TestNodeReturnsOnlyItsOwnSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.node("n1").record(t, time.Now(), 1,
			series("node_load1", "node", "n1"), series("node_load1", "node", "n2"), series("node_load1"), series("kube_node_info", "node", "n1"))
		s := c.server("s1")
		s.expect(t, "admin", `count({__name__=~".+"})`, "1")
		if _, body := s.get(t, "admin", "api/v1/label/node/values"); body != `{"status":"success","data":["n1"]}` {
			t.Error(body)
		}
	})
}

func TestSummariesOutliveNodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "shop")
		s := c.server("s1")
		s.run(t)
		counters := map[*member][]labels.Labels{}
		for _, name := range []string{"n1", "n2"} {
			counters[c.node(name)] = []labels.Labels{
				series(cpu, c.pod("shop", "web", name)...),
				series("node_cpu_seconds_total", "node", name, "mode", "user"), series("node_cpu_seconds_total", "node", name, "mode", "idle"),
				series("muster_ingress_requests_total", "node", name, "namespace", "shop", "kind", "Ingress", "name", "web", "code", "5xx"),
			}
		}
		for i := range 13 {
			for node, all := range counters {
				node.record(t, time.Now(), float64(i*15), all...)
			}
			time.Sleep(15 * time.Second)
		}
		c.nodes["n2"].silent = true
		contacted := c.contacted(func() {
			s.expect(t, "shop", `round(muster_workload_cpu_usage_cores{workload="web"}, 0.01)`, "2")
			s.expect(t, "shop", `round(muster_route_errors_per_second{name="web"}, 0.01)`, "2")
			s.expect(t, "admin", `round(muster_node_cpu_usage_cores{node="n2"}, 0.01)`, "1")
		})
		if contacted != "" {
			t.Errorf("the summaries needed %s", contacted)
		}
		time.Sleep(time.Minute)
		s.expect(t, "admin", `sort(muster_node_up)`, "0; 1")
	})
}

// everything returns the concatenated responses of all endpoints to requests for all series.
func everything(t *testing.T, s *member, user string) string {
	t.Helper()
	var all strings.Builder
	const anything = `{__name__=~".+"}`
	for _, request := range [][]string{
		{"api/v1/query", "query", anything}, {"api/v1/query", "query", anything + "[1d]"}, {"api/v1/query", "query", anything + " offset 30m"},
		{"api/v1/query", "query", `{namespace="secret"} or {namespace="",node!=""}`},
		{"api/v1/query_range", "query", anything, "start", ago(3 * time.Hour), "end", ago(0), "step", "1m"},
		{"api/v1/series", "match[]", anything}, {"api/v1/series", "match[]", anything, "match[]", `{namespace="secret"}`, "start", ago(30 * time.Minute)},
		{"api/v1/labels"}, {"api/v1/labels", "match[]", `{namespace="secret"}`}, {"api/v1/metadata"}, {"federate", "match[]", anything},
		{"api/v1/label/__name__/values"}, {"api/v1/label/namespace/values"}, {"api/v1/label/pod/values"}, {"api/v1/label/node/values"},
		{"api/v1/label/deployment/values"}, {"api/v1/label/secret_label/values"},
	} {
		code, body := s.get(t, user, request[0], request[1:]...)
		if code != http.StatusOK {
			t.Errorf("%s: %d %s", request, code, body)
		}
		fmt.Fprintln(&all, request[0], body)
	}
	return all.String()
}

func linesWith(text, word string) (lines []string) {
	for line := range strings.Lines(text) {
		if strings.Contains(line, word) {
			lines = append(lines, line[:min(len(line), 300)])
		}
	}
	return lines
}

func TestNamespaceIsolation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "shop", "empty", "secret")
		c.put("deployments.apps", deployment("secret", "secret", 1))
		n1 := c.node("n1")
		all := []labels.Labels{
			series(memory, c.pod("shop", "web", "n1")...), series(memory, c.pod("secret", "secret", "n1")...),
			series("secret_metric", "namespace", "secret", "secret_label", "secret", "node", "n1"), series("node_secret", "node", "n1"),
		}
		s := c.server("s1")
		s.run(t)
		time.Sleep(70 * time.Second)
		n1.record(t, time.Now(), 1, all...)
		time.Sleep(time.Minute)
		for _, user := range []string{"shop", "shop+empty"} {
			seen := strings.ReplaceAll(everything(t, s, user), "label/secret_label", "")
			if leaks := linesWith(seen, "secret"); len(leaks) > 0 || len(linesWith(seen, "web-n1")) < 7 {
				t.Errorf("%s sees %q, and its own pod in %q", user, leaks, linesWith(seen, "web-n1"))
			}
		}
		if seen := linesWith(everything(t, s, "admin"), "secret"); len(seen) < 14 {
			t.Errorf("the administrator sees only %q", seen)
		}
		for _, path := range []string{"api/v1/query", "api/v1/labels", "api/v1/status/buildinfo", "federate"} {
			if code, body := s.get(t, "nobody", path); code != http.StatusForbidden || !strings.Contains(body, "muster:metrics-reader") {
				t.Errorf("%s without a role: %d %s", path, code, body)
			}
		}
		for namespace, want := range map[string]string{"shop": "[container_memory_working_set_bytes]", "": "[node_secret]", "absent": "[]"} {
			q, err := s.history.Queryable(namespace).Querier(0, time.Now().UnixMilli())
			check(t, err)
			names, _, err := q.LabelValues(t.Context(), "__name__", nil, labels.MustNewMatcher(labels.MatchRegexp, "__name__", "(container|node|secret).*"))
			check(t, errors.Join(err, q.Close()))
			if fmt.Sprint(names) != want {
				t.Errorf("Queryable(%q) has %s, want %s", namespace, names, want)
			}
		}
	})
}

func TestNamespaceInPath(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "shop", "secret")
		n1 := c.node("n1")
		all := []labels.Labels{series(memory, c.pod("shop", "web", "n1")...), series(memory, c.pod("secret", "secret", "n1")...), series("node_secret", "node", "n1")}
		s := c.server("s1")
		s.run(t)
		time.Sleep(70 * time.Second)
		n1.record(t, time.Now(), 1, all...)
		for _, user := range []string{"admin", "shop"} {
			code, body := s.get(t, user, "namespaces/shop/api/v1/query", "query", `{node="n1"} or {namespace="secret"}`)
			if code != http.StatusOK || strings.Contains(body, "secret") || !strings.Contains(body, "web-n1") {
				t.Errorf("%s: %d %s", user, code, body)
			}
		}
		for path, want := range map[string]int{"namespaces/secret/api/v1/query": http.StatusForbidden, "namespaces//api/v1/query": http.StatusNotFound} {
			if code, body := s.get(t, "shop", path, "query", memory); code != want {
				t.Errorf("%s: %d %s, want %d", path, code, body, want)
			}
		}
	})
}

func TestNewNamespaceHidesItsPredecessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "shop")
		s, n1 := c.server("s1"), c.node("n1")
		s.run(t)
		c.server("s2").run(t)
		c.put("deployments.apps", deployment("shop", "former", 1))
		c.put("deployments.apps", deployment("shop", "web", 5))
		former := series(cpu, c.pod("shop", "former", "n1")...)
		for i := range 6 {
			n1.record(t, time.Now(), float64(i), former)
			time.Sleep(16 * time.Second)
		}
		c.pod("shop", "former-brief", "n1")
		c.delete("pods", "shop", "former-brief-n1")
		c.delete("pods", "shop", "former-n1")
		c.delete("namespaces", "", "shop")
		c.delete("deployments.apps", "shop", "former")
		c.namespace("shop", time.Now())
		c.put("deployments.apps", deployment("shop", "web", 1))
		time.Sleep(5 * time.Second)
		n1.record(t, time.Now(), 1, series(memory, c.pod("shop", "web", "n1")...))
		for _, wait := range []time.Duration{time.Minute, 70 * time.Minute} {
			time.Sleep(wait)
			if leaks := linesWith(everything(t, s, "shop"), "former"); len(leaks) > 0 {
				t.Errorf("after %s: %q", wait, leaks)
			}
			s.expect(t, "shop", `max_over_time(kube_deployment_spec_replicas[1d])`, "1")
			s.expect(t, "admin", `max_over_time(kube_deployment_spec_replicas{deployment="web"}[1d])`, "5")
		}
	})
}

func TestDisabled(t *testing.T) {
	var disabled *metricshistory.History
	check(t, disabled.Run(t.Context()))
	if _, err := disabled.Queryable("shop").Querier(0, 1); !errors.Is(err, metricshistory.ErrDisabled) {
		t.Error(err)
	}
}
