package podscrape_test

import (
	"bufio"
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/podscrape"
	"github.com/musterhq/muster/internal/model/podsleep"
	podscrapev1 "github.com/musterhq/muster/proto/muster/podscrape/v1"
)

// node has one pod, whose connections are in memory. It is also the history.
type node struct {
	*podscrape.Scraper
	pod *corev1.Pod

	mu       sync.Mutex
	requests []string
	recorded []string // in the last batch
}

func (n *node) Begin(time.Time) { n.with(func() { n.recorded = nil }) }
func (n *node) Commit() error   { return nil }
func (n *node) Add(l labels.Labels, v float64) {
	n.with(func() { n.recorded = append(n.recorded, fmt.Sprint(l, " ", v)) })
}

func (n *node) with(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

func ok(body string) string {
	return fmt.Sprintf("HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
}

// start runs a scraper. respond returns the pod's raw response, or "" to hang.
func start(t *testing.T, respond func() string, change func(*corev1.Pod)) *node {
	n := &node{pod: &corev1.Pod{
		Namespace: "shop", Name: "web", UID: "1", Annotations: map[string]string{},
		Spec:   corev1.PodSpec{Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{ContainerPort: 80}, {Name: "metrics", ContainerPort: 9000}}}}},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "192.0.2.99"}, // not the address that the node assigned
	}}
	if change != nil {
		change(n.pod)
	}
	var running sync.WaitGroup
	n.Scraper = podscrape.New(podscrape.Config{
		Node: "n1", History: n, Logger: slog.New(slog.DiscardHandler),
		Pod: func(namespace, name string) (*corev1.Pod, bool) {
			return n.pod, namespace == n.pod.Namespace && name == n.pod.Name
		},
		Pods:    func() []*corev1.Pod { return []*corev1.Pod{n.pod} },
		Address: func(types.UID) (netip.Addr, bool) { return netip.MustParseAddr("192.0.2.1"), true },
		Dial: func(_ context.Context, _, address string) (net.Conn, error) {
			client, server := net.Pipe()
			running.Go(func() {
				defer func() { _ = server.Close() }()
				if r, err := http.ReadRequest(bufio.NewReader(server)); err == nil {
					n.with(func() { n.requests = append(n.requests, address+r.RequestURI) })
				}
				if response := respond(); response != "" {
					_, _ = server.Write([]byte(response))
				} else {
					_, _ = server.Read(make([]byte, 1))
				}
			})
			return client, nil
		},
	})
	running.Go(func() { _ = n.Run(t.Context()) })
	t.Cleanup(running.Wait)
	n.PodChanged(n.pod)
	return n
}

func (n *node) read(t *testing.T, request *podscrapev1.ReadRequest) string {
	t.Helper()
	request.Namespace, request.Pods = "shop", []string{"web"}
	response, err := n.Read(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	switch r := response.GetReadings()[0]; {
	case r.GetError() != "":
		return r.GetError()
	case r.Value == nil:
		return fmt.Sprint("no value, exposed ", r.GetExposed())
	default:
		return fmt.Sprint(r.GetValue())
	}
}

func TestASleepingPodIsNotScraped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, func() string { return ok("queue 1\n") }, func(pod *corev1.Pod) {
			pod.Annotations["muster.io/record-metrics"] = "queue"
			pod.Status.Conditions = []corev1.PodCondition{{Type: podsleep.Condition, Status: corev1.ConditionTrue}}
		})
		time.Sleep(time.Minute)
		if got := n.read(t, &podscrapev1.ReadRequest{Metric: "queue"}); got != "the pod is sleeping" || len(n.requests) > 0 {
			t.Errorf("got %q after the requests %q", got, n.requests)
		}
	})
}

func TestValues(t *testing.T) {
	for _, tt := range []struct{ metric, selector, want string }{
		{"queue", "", "7"},
		{"queue", "name=b", "4"},
		{"queue", "name=c", "no value, exposed true"},
		{"queue_per_second", "", "no value, exposed false"},
		{"absent", "", "no value, exposed false"},
		{"http_requests", "", "11"},
		{"http_requests_per_second", "code!=500", "10"},
		{"http_requests_total", "", "11"},
		{"users_total", "", "5"},
		{"latency_count_per_second", "", "1"},
		{"undefined", "", "the value is not a finite number"},
		{"broken", "", "broken is not in Prometheus' text format: check the output with `promtool check metrics`"},
		{"long", "", "a series of long exceeds the limit of 1024 bytes: shorten its labels"},
		{"many", "", "many exceeds the limit of 2000 series and 256 KiB per pod: use fewer labels"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			n := start(t, func() string {
				s := 1000 + time.Since(began).Seconds()
				return ok(fmt.Sprintf("queue{name=\"a\"} 3\r\nqueue{name=\"b\"} 4 1700000000\nqueue_other 9\n"+
					"http_requests_total{code=\"200\"} %v\nhttp_requests_total{code=\"500\"} %v\n# TYPE users_total gauge\nusers_total 5\n"+
					"# TYPE latency histogram\nlatency_count %v\nundefined NaN\nbroken{secret 1\nlong{a=%q} 1\n%s",
					10*s, s, s, strings.Repeat("a", 1024), strings.Repeat("many 1\n", 2001)))
			}, nil)
			if got := n.read(t, &podscrapev1.ReadRequest{Metric: tt.metric, Selector: tt.selector}); got != tt.want {
				t.Errorf("%s{%s} = %s, want %s", tt.metric, tt.selector, got, tt.want)
			}
		})
	}
}

func TestRateFollowsLoadAndSurvivesRestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		n := start(t, func() string {
			s := time.Since(began).Seconds()
			if s > 21 { // The process restarted at 20 s, and has three times the load.
				return ok(fmt.Sprintln("jobs_total", 30*(s-20)))
			}
			return ok(fmt.Sprintln("jobs_total", 10*s))
		}, nil)
		var got []string
		for s := 0; s <= 32; s += 2 {
			time.Sleep(time.Until(began.Add(time.Duration(s) * time.Second)))
			got = append(got, n.read(t, &podscrapev1.ReadRequest{Metric: "jobs"}))
		}
		if want := "10 10 10 10 10 10 10 10 10 10 10 14 18 22 26 30 30"; strings.Join(got, " ") != want {
			t.Errorf("got %s, want %s", got, want)
		}
	})
}

// largestBody has 8 MiB.
func largestBody() string {
	return strings.Repeat(strings.Repeat("a", 1023)+"\n", 8192)[8:] + "queue 7\n"
}

func TestLargestResponse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, func() string { return ok(largestBody()) }, nil)
		if got := n.read(t, &podscrapev1.ReadRequest{Metric: "queue"}); got != "7" {
			t.Error(got)
		}
	})
}

func TestFailedScrapeHasNoValue(t *testing.T) {
	for response, want := range map[string]string{
		"HTTP/1.1 302 Found\r\nLocation: http://192.0.2.2/\r\nContent-Length: 0\r\n\r\n": "HTTP status 302",
		"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\nqueue 1":                          "the response was cut off, or took too long",
		"secret\r\n\r\n":         "no valid HTTP response: check the port and prometheus.io/scheme",
		"":                       "no response within 5s",
		ok(largestBody() + "\n"): "the response exceeds the limit of 8 MiB",
	} {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, func() string { return response }, nil)
			n.read(t, &podscrapev1.ReadRequest{Metric: "queue"})
			time.Sleep(5 * time.Second)
			if got := n.read(t, &podscrapev1.ReadRequest{Metric: "queue"}); got != "scrape http://192.0.2.1:9000/metrics: "+want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

func TestEndpoint(t *testing.T) {
	annotate := func(pairs ...string) func(*corev1.Pod) {
		return func(p *corev1.Pod) {
			for pair := range slices.Chunk(pairs, 2) {
				p.Annotations["prometheus.io/"+pair[0]] = pair[1]
			}
		}
	}
	for _, tt := range []struct {
		change func(*corev1.Pod)
		want   string
	}{
		{nil, "192.0.2.1:9000/metrics"},
		{annotate("port", "81", "path", "stats?format=text"), "192.0.2.1:81/stats?format=text"},
		{annotate("path", "@192.0.2.2/"), "192.0.2.1:9000/@192.0.2.2/"},
		{annotate("scrape", "true", "port", "absent"), ""},
		{annotate("scrape", "false"), ""},
		{func(p *corev1.Pod) { p.Spec.HostNetwork = true }, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := start(t, func() string { return ok("queue 1\n") }, tt.change)
			n.read(t, &podscrapev1.ReadRequest{Metric: "queue"})
			n.with(func() {
				if got := strings.Join(n.requests, " "); got != tt.want {
					t.Errorf("requested %q, want %q", got, tt.want)
				}
			})
		})
	}
}

func TestIdleRouteIsZero(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, func() string { return ok(`requests_total{kind="Ingress",name="a"} 0` + "\n") }, func(p *corev1.Pod) { p.Namespace = "muster-ingress" })
		for name, want := range map[string]string{"a": "0", "b": "no value, exposed true"} {
			if got := n.read(t, &podscrapev1.ReadRequest{Route: &podscrapev1.Route{Kind: "Ingress", Name: name}}); got != want {
				t.Errorf("route %s: %s, want %s", name, got, want)
			}
		}
		n.with(func() {
			if n.requests[0] != "192.0.2.1:10254/arrivals?namespace=shop" {
				t.Error(n.requests)
			}
		})
	})
}

func TestRecordedSeriesCannotBeForged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, func() string {
			return ok(`queue{namespace="other",exported_namespace="x",job="kubelet"} 3` + "\nkube_pod_info 1\nunnamed 1\n")
		}, func(p *corev1.Pod) { p.Annotations["muster.io/record-metrics"] = "queue, kube_pod_info" })
		synctest.Sleep(10 * time.Minute)
		want := `{__name__="queue", exported_exported_namespace="other", exported_job="kubelet", exported_namespace="x", ` +
			`namespace="shop", node="n1", pod="web", workload="web", workload_kind="Pod"} 3`
		if !slices.Equal(n.recorded, []string{want}) {
			t.Errorf("recorded %q", n.recorded)
		}
	})
}

func TestScrapingStopsWithoutInterest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var body string
		for i := range 300 {
			body += fmt.Sprintf("queue{id=\"%d\"} 1\n", i)
		}
		n := start(t, func() string { return ok(body) }, nil)
		n.read(t, &podscrapev1.ReadRequest{Metric: "queue"})
		time.Sleep(20 * time.Second)
		n.with(func() {
			if len(n.recorded) != 200 {
				t.Errorf("recorded %d series, want the limit", len(n.recorded))
			}
		})
		time.Sleep(time.Hour)
		n.with(func() {
			if len(n.requests) > 5 || len(n.recorded) != 0 {
				t.Errorf("%d scrapes, and %d series in the last batch", len(n.requests), len(n.recorded))
			}
		})
	})
}

func TestOnlyTheFirstRequestWaitsForASlowPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, func() string {
			time.Sleep(900 * time.Millisecond)
			return ok("queue 7\n")
		}, nil)
		for i := range 3 {
			began := time.Now()
			if got := n.read(t, &podscrapev1.ReadRequest{Metric: "queue"}); got != "7" || (i > 0 && time.Since(began) > 0) {
				t.Errorf("request %d: %s after %s", i, got, time.Since(began))
			}
			time.Sleep(2 * time.Second)
		}
	})
}
