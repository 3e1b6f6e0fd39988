package proxy_test

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/ingress/proxy"
	"github.com/musterhq/muster/services/ingress/proxy/proxytest"
)

// load has clients ask until the test ends. It returns a function that waits until each of them has
// been answered twice more, so that all which was under way has ended.
func load(t *testing.T, client *http.Client, method string) (settle func()) {
	var clients sync.WaitGroup
	t.Cleanup(clients.Wait)
	ticks := make([]chan struct{}, 8)
	for i := range ticks {
		ticks[i] = make(chan struct{})
		clients.Go(func() {
			for t.Context().Err() == nil {
				request, _ := http.NewRequest(method, []string{"http://a/", "https://a/"}[i%2], strings.NewReader("body"))
				response, err := client.Do(request)
				if err == nil {
					_, err = io.Copy(io.Discard, response.Body)
					response.Body.Close()
				}
				if err != nil || response.StatusCode != http.StatusOK {
					t.Errorf("a request failed: %v %v", err, response)
				}
				select {
				case ticks[i] <- struct{}{}:
				default:
				}
			}
		})
	}
	return func() {
		var all sync.WaitGroup
		for _, tick := range ticks {
			all.Go(func() { _, _ = <-tick, <-tick })
		}
		all.Wait()
	}
}

func both(id identity, r ingressconfig.Route) *ingressconfig.Shard {
	return shard(ingressconfig.VirtualHost{Port: 80, Protocol: ingressconfig.HTTP, Routes: []ingressconfig.Route{r}}, secure("", id, r))
}

func TestNoRequestFailsWhileEndpointsAndRoutesAreReplaced(t *testing.T) {
	rig, client := newRig(t)
	id := newIdentity(t, "a")
	start := func() (*httptest.Server, *atomic.Int32) {
		var asked atomic.Int32
		server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked.Add(1) }))
		t.Cleanup(server.Close)
		for _, name := range []string{"a", "b"} {
			endpoints(rig, name, netip.MustParseAddrPort(server.Listener.Addr().String()))
		}
		return server, &asked
	}
	old, _ := start()
	rig.Set("p", both(id, to("/", "a")))
	t.Run("under load", func(t *testing.T) {
		settle := load(t, client, http.MethodPost)
		for round := range 25 {
			next, asked := start()
			rig.Set("p", both(id, to("/", []string{"a", "b"}[round%2])))
			settle()
			old.Close()
			old = next
			equal(t, "each client has asked the new endpoint", asked.Load() >= 8, true)
		}
	})
}

func TestNoRequestFailsWhenAnEndpointEndsBeforeThatIsKnown(t *testing.T) {
	rig, client := newRig(t)
	steady := rig.Serve(echo("steady"))
	endpoints(rig, "a", steady)
	rig.Set("p", both(newIdentity(t, "a"), to("/", "a", func(r *ingressconfig.Route) { r.Retry = &ingressconfig.Retry{Attempts: 1} })))
	t.Run("under load", func(t *testing.T) {
		settle := load(t, client, http.MethodPut)
		for range 15 {
			leaving := httptest.NewServer(status(http.StatusOK))
			endpoints(rig, "a", steady, netip.MustParseAddrPort(leaving.Listener.Addr().String()))
			settle()
			leaving.CloseClientConnections()
			settle()
			endpoints(rig, "a", steady)
			leaving.Close()
		}
	})
}

func TestShutdownDrainsRequests(t *testing.T) {
	rig := proxytest.New(t, func(c *proxy.Config) { c.Drain = poll.Limit })
	asked, release := make(chan struct{}), make(chan struct{})
	rig.Service("ns", "a", "", http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		asked <- struct{}{}
		<-release
	}))
	rig.Set("p", both(newIdentity(t, "a"), to("/", "a")))
	client := rig.Client(frontend, nil)
	var all sync.WaitGroup
	defer all.Wait()
	for _, url := range []string{"http://a/", "https://a/"} {
		all.Go(func() {
			if response, err := client.Get(url); err != nil || response.Body.Close() != nil || response.StatusCode != http.StatusOK {
				t.Errorf("%s: %v %v", url, err, response)
			}
		})
		within(t, asked)
	}
	all.Go(rig.Stop)
	poll.True(t, "the port is closed", func() bool { return !rig.Addr(frontend, proxy.Port{Number: 443}).IsValid() })
	close(release)
}

func TestShutdownTimesOut(t *testing.T) {
	rig, _ := newRig(t)
	rig.Service("ns", "a", "", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	rig.Set("p", shard(ingressconfig.VirtualHost{Port: 80, Protocol: ingressconfig.HTTP, Routes: []ingressconfig.Route{to("/", "a")}},
		ingressconfig.VirtualHost{Port: 81, Protocol: ingressconfig.TCP, Stream: &ingressconfig.Stream{Backends: []ingressconfig.Backend{service("a")}}}))
	for _, port := range []string{"80", "81"} {
		c := dial(t, rig, "tcp", port)
		_, _ = io.WriteString(c, "GET / HTTP/1.1\r\nHost: a\r\n\r\n")
		line, _ := bufio.NewReader(c).ReadString('\n')
		equal(t, port, line, "HTTP/1.1 200 OK\r\n")
	}
	stopped := make(chan struct{})
	go func() {
		rig.Stop()
		close(stopped)
	}()
	within(t, stopped)
}

func TestAPortThatIsTakenLeavesTheOthers(t *testing.T) {
	rig, client := newRig(t)
	taken := rig.Serve(echo("a")).Port()
	if err := rig.SetPorts(frontend, map[proxy.Port]uint16{{Number: 80}: 0, {Number: 81}: taken}); err == nil || !strings.Contains(err.Error(), "port 81") {
		t.Errorf("the error is %v", err)
	}
	equal(t, "the other port", get(t, client, "http://a/").StatusCode, http.StatusNotFound)
	_ = rig.SetPorts(frontend, nil)
	equal(t, "open after the removal", rig.Addr(frontend, proxy.Port{Number: 80}).IsValid(), false)
}

// series has counters and the counts of histograms by their names and their labels' values.
func series(t *testing.T, registry *prometheus.Registry) map[string]int {
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	all := map[string]int{}
	for _, family := range families {
		for _, m := range family.Metric {
			name := strings.TrimPrefix(family.GetName(), "muster_ingress_")
			for _, label := range m.Label {
				name += " " + label.GetValue()
			}
			all[name] = int(m.GetCounter().GetValue()) + int(m.GetHistogram().GetSampleCount())
		}
	}
	return all
}

func TestMetricsAndTheLog(t *testing.T) {
	var log bytes.Buffer
	registry := prometheus.NewPedanticRegistry()
	rig := proxytest.New(t, func(c *proxy.Config) { c.Metrics, c.AccessLog = registry, &log })
	rig.Service("ns", "a", "", status(200), status(500))
	rig.Set("p", plain(to("/a", "a"), to("/", "none")))
	client := rig.Client(frontend, nil)
	get(t, client, "http://a/?secret", "User-Agent: \"\\\t")
	get(t, client, "http://a/a")
	get(t, client, "http://a/a")
	// A request is counted before the last of its answer is sent.
	rig.Set("p", plain(to("/changed", "a")))
	got := series(t, registry)
	for _, name := range []string{"requests_total 200 Ingress a ns a", "requests_total 500 Ingress a ns a", "errors_total Ingress a ns backend a"} {
		equal(t, name, got[name], 1)
	}
	equal(t, "latencies", got["request_duration_seconds Ingress a ns a"], 2)
	equal(t, "the route that is gone has series", strings.Contains(fmt.Sprint(got), "none"), false)

	rig.Stop()
	var line map[string]any
	if err := json.NewDecoder(&log).Decode(&line); err != nil {
		t.Fatal(err)
	}
	equal(t, "the first line", fmt.Sprintln(line["client"], line["path"], line["name"], line["status"], line["reason"], line["agent"]), "127.0.0.1 / none 503 no_endpoint \"\\\n")
}

func TestTheLogsSayWhatIsMissing(t *testing.T) {
	var requests, own bytes.Buffer
	rig := proxytest.New(t, func(c *proxy.Config) { c.AccessLog, c.Logger = &requests, slog.New(slog.NewTextHandler(&own, nil)) })
	rig.Set("p", plain(to("/", "a", func(r *ingressconfig.Route) {
		r.Backends[0] = ingressconfig.Backend{Weight: 1, Status: 503, Problem: "it is gone"}
	})))
	rig.Set("s", shard(secure("a.test", newIdentity(t, "a.test"))))
	get(t, rig.Client(frontend, nil), "http://a/")
	_, _ = greet(t, rig, "unknown.test")
	rig.Stop()
	equal(t, "the backend's problem is logged", strings.Contains(requests.String(), `"reason":"invalid","error":"it is gone"`), true)
	equal(t, "the unknown name is logged", strings.Contains(own.String(), "host=unknown.test"), true)
}

func TestPortThatMovesStaysOpenAtItsOldNumber(t *testing.T) {
	rig := proxytest.New(t, func(c *proxy.Config) { c.Drain = time.Hour })
	rig.Set("p", plain())
	old := rig.Addr(frontend, proxy.Port{Number: 80})
	// The new number is in use, so only the old one can respond.
	_ = rig.SetPorts(frontend, map[proxy.Port]uint16{{Number: 80}: rig.Serve(echo("a")).Port()})
	equal(t, "the old number", ask(t, http.DefaultClient, http.MethodGet, "http://"+old.String(), nil, "Connection: close").StatusCode, http.StatusNotFound)
}
