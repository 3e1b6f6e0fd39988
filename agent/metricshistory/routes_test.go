package metricshistory_test

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/musterhq/muster/agent/metricshistory"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/internal/model/ingressconfig"
)

// withProxy gives the node an ingress proxy that handler serves, and a pod that only has the proxy's label.
func (r *rig) withProxy(handler http.Handler) *metricshistory.Sampler {
	server := httptest.NewServer(handler)
	r.t.Cleanup(server.Close)
	proxy, other := running("proxy"), running("other")
	proxy.Pod.Namespace, other.Status.PodIP = ingressconfig.Namespace, "10.0.0.3"
	r.pods = []pod.Snapshot{proxy, other}
	for _, p := range r.pods {
		p.Pod.Labels[ingressconfig.ProxyLabel] = ingressconfig.ProxyName
	}
	r.config.Dial = func(ctx context.Context, address string) (net.Conn, error) {
		if address != "10.0.0.2:10254" {
			r.t.Errorf("dialed %s", address)
		}
		return new(net.Dialer).DialContext(ctx, "tcp", server.Listener.Addr().String())
	}
	return metricshistory.New(r.config)
}

func proxyMetrics() (http.Handler, *prometheus.CounterVec, *prometheus.HistogramVec) {
	route := []string{"kind", "namespace", "name", "service"}
	requests := prometheus.NewCounterVec(prometheus.CounterOpts{Name: "muster_ingress_requests_total"}, append(route, "code"))
	latency := prometheus.NewHistogramVec(prometheus.HistogramOpts{Name: "muster_ingress_request_duration_seconds", Buckets: []float64{.5, 1}}, route)
	registry := prometheus.NewRegistry()
	registry.MustRegister(requests, latency, prometheus.NewGauge(prometheus.GaugeOpts{Name: "muster_ingress_connections"}))
	return promhttp.HandlerFor(registry, promhttp.HandlerOpts{}), requests, latency
}

func TestIgnoredRequestsAndFailingEndpoints(t *testing.T) {
	registry := prometheus.NewRegistry()
	count := func(name, label string, values ...string) {
		counter := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name}, []string{"namespace", label})
		registry.MustRegister(counter)
		for _, value := range values {
			counter.WithLabelValues("shop", value).Inc()
		}
	}
	count("muster_ingress_ignored_requests_total", "code", "501", "503")
	count("muster_ingress_endpoint_errors_total", "endpoint", "10.0.0.1:80")
	r := newRig(t)
	r.sample(r.withProxy(promhttp.HandlerFor(registry, promhttp.HandlerOpts{})))
	others := []string{"job", "namespace", "node", "proxy"}
	r.expect(r.lines("muster_ingress_ignored", others...), `muster_ingress_ignored_requests_total{code="5xx"} 2`)
	r.expect(r.lines("muster_ingress_endpoint", others...), `muster_ingress_endpoint_errors_total{endpoint="10.0.0.1:80"} 1`)
}

func TestRoutes(t *testing.T) {
	r := newRig(t)
	handler, requests, latency := proxyMetrics()
	for code, n := range map[string]float64{"200": 5, "204": 1, "503": 2, "999": 1} {
		requests.WithLabelValues("Ingress", "shop", "site", "web", code).Add(n)
	}
	latency.WithLabelValues("Ingress", "shop", "site", "web").Observe(.75)
	r.sample(r.withProxy(handler))
	r.expect(r.lines("muster_ingress_sent"),
		`muster_ingress_sent_bytes_total{job="muster-ingress", kind="Ingress", name="site", namespace="shop", node="n1", proxy="uid-prox", service="web"} 0`)
	r.expect(r.lines("muster_ingress_req", "job", "kind", "name", "namespace", "node", "proxy", "service"), `
		muster_ingress_requests_total{code="2xx"} 6
		muster_ingress_requests_total{code="4xx"} 0
		muster_ingress_requests_total{code="5xx"} 3
		muster_ingress_request_duration_seconds_bucket{le="0.5"} 0
		muster_ingress_request_duration_seconds_bucket{le="1.0"} 1
		muster_ingress_request_duration_seconds_bucket{le="+Inf"} 1
		muster_ingress_request_duration_seconds_count{} 1
		muster_ingress_request_duration_seconds_sum{} 0.75`)
}

func TestOnlyTheBusiestRoutesAreRecorded(t *testing.T) {
	r := newRig(t)
	handler, requests, latency := proxyMetrics()
	for i := range 501 {
		requests.WithLabelValues("Ingress", "shop", fmt.Sprint(i), "web", "200").Add(float64(i + 1))
		latency.WithLabelValues("Ingress", "shop", fmt.Sprint(i), "web").Observe(1)
	}
	r.sample(r.withProxy(handler))
	counts, buckets := r.lines("muster_ingress_request_duration_seconds_count"), r.lines("muster_ingress_request_duration_seconds_bucket")
	if len(counts) != 500 || len(buckets) != 3*200 || strings.Contains(fmt.Sprint(counts), `name="0"`) || !strings.Contains(r.log.String(), "500 of 501") {
		t.Errorf("%d counts, %d buckets, log %q", len(counts), len(buckets), r.log.String())
	}
}

func TestAFailingProxyAffectsOnlyItsRoutes(t *testing.T) {
	r := newRig(t)
	r.sample(r.withProxy(http.RedirectHandler("/elsewhere", http.StatusFound)))
	if log := r.log.String(); !strings.Contains(log, "status 302") || len(r.lines("kube_pod_info")) != 2 {
		t.Errorf("%d samples, log %q", len(r.samples), log)
	}
}
