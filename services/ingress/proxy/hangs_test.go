package proxy_test

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/ingress/proxy"
	"github.com/musterhq/muster/services/ingress/proxy/proxytest"
)

func TestOnlyAClientThatHasWaitedCountsAsAHang(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	rig := proxytest.New(t, func(c *proxy.Config) { c.Metrics = registry })
	arrived := make(chan string, 3)
	rig.Service("ns", "a", "", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		arrived <- r.Method
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
	}))
	rig.Set("p", plain(to("/", "a")))
	send := func(request string) io.Closer {
		c := dial(t, rig, "tcp", "80")
		_, _ = io.WriteString(c, request)
		within(t, arrived)
		return c
	}
	patient := send("GET / HTTP/1.1\r\nHost: a\r\n\r\n")
	uploading := send("POST / HTTP/1.1\r\nHost: a\r\nContent-Length: 500000\r\n\r\n" + strings.Repeat("x", 200000))
	time.Sleep(1100 * time.Millisecond) // The proxy has real sockets.
	patient.Close()
	uploading.Close()
	poll.True(t, "both requests have ended", func() bool { return sumOf(t, registry, "requests_total") == 2 })
	equal(t, "hung requests", series(t, registry)["hung_requests_total Ingress a ns a"], 1)
	equal(t, "ignored requests", sumOf(t, registry, "ignored_requests_total"), 1)
}

func TestALongPollThatNeverEndsIsNoHang(t *testing.T) {
	registry := prometheus.NewPedanticRegistry()
	rig := proxytest.New(t, func(c *proxy.Config) { c.Metrics = registry })
	arrived := make(chan string, 1)
	rig.Service("ns", "a", "", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/poll" {
			arrived <- r.Method
			<-r.Context().Done()
		}
	}))
	rig.Set("p", plain(to("/", "a")))
	c := dial(t, rig, "tcp", "80")
	_, _ = io.WriteString(c, "GET /poll HTTP/1.1\r\nHost: a\r\n\r\n")
	within(t, arrived)
	get(t, rig.Client(frontend, nil), "http://a/")
	time.Sleep(1100 * time.Millisecond) // The proxy has real sockets.
	c.Close()
	poll.True(t, "the poll is ignored", func() bool { return series(t, registry)["ignored_requests_total 499 Ingress a ns a"] == 1 })
	equal(t, "measured requests", series(t, registry)["request_duration_seconds Ingress a ns a"], 1)
}

func TestIntendedErrorsAreNoFaults(t *testing.T) {
	for request, want := range map[string]int{
		"GET /?code=500 HTTP/1.1":              1,
		"POST /order?code=500 HTTP/1.1":        1,
		"GET /?code=501 HTTP/1.1":              1,
		"GET /?code=503 HTTP/1.1":              1,
		"GET /?code=500&retry=60 HTTP/1.1":     1,
		"GET /?code=503&retry=60 HTTP/1.1":     0,
		"POST /?code=501 HTTP/1.1":             0,
		"GET /?code=505 HTTP/1.0":              0,
		"SSTP_DUPLEX_POST /?code=500 HTTP/1.1": 0,
	} {
		t.Run(request, func(t *testing.T) {
			registry := prometheus.NewPedanticRegistry()
			rig := proxytest.New(t, func(c *proxy.Config) { c.Metrics = registry })
			rig.Service("ns", "a", "", http.HandlerFunc(respondAsQueried))
			rig.Set("p", plain(to("/", "a")))
			_, _ = io.WriteString(dial(t, rig, "tcp", "80"), request+"\r\nHost: a\r\n\r\n")
			poll.True(t, "the request has ended", func() bool { return sumOf(t, registry, "requests_total") == 1 })
			equal(t, "errors", sumOf(t, registry, "errors_total"), want)
			equal(t, "errors of endpoints", sumOf(t, registry, "endpoint_errors_total"), want)
			equal(t, "ignored requests", sumOf(t, registry, "ignored_requests_total"), 1-want)
		})
	}
}

func sumOf(t *testing.T, registry *prometheus.Registry, metric string) (sum int) {
	for name, n := range series(t, registry) {
		if strings.HasPrefix(name, metric+" ") {
			sum += n
		}
	}
	return sum
}

func respondAsQueried(w http.ResponseWriter, r *http.Request) {
	if retry := r.URL.Query().Get("retry"); retry != "" {
		w.Header().Set("Retry-After", retry)
	}
	code, _ := strconv.Atoi(r.URL.Query().Get("code"))
	w.WriteHeader(code)
}
