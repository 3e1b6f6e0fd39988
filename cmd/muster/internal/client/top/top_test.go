package top_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/musterhq/muster/cmd/muster/internal/client/top"
	"github.com/musterhq/muster/internal/testing/promfake"
)

var rewrite = flag.Bool("rewrite", false, "write the files in testdata")

var now = time.Date(2026, 1, 31, 2, 20, 0, 0, time.UTC)

// sixHours has one sample every 15 seconds. The Deployment web has a wave of load, and leaks memory until it is
// killed. Its node is down for 20 minutes. The Job import ends after two hours.
func sixHours(t *testing.T) promfake.History {
	const samples, mi = 6 * 240, 1 << 20
	var lines []string
	add := func(series string, counter bool, value func(hours float64) float64) {
		line, total := []string{series}, 0.0
		for i := range samples + 1 {
			hours := float64(i) / 240
			v := value(hours)
			total += 15 * v
			if counter {
				v = total
			}
			text := strconv.FormatFloat(v, 'f', 3, 64)
			if (hours > 1 && hours < 1.33 && strings.Contains(series, `node="a"`)) || (hours > 2 && strings.Contains(series, "import")) {
				text = "stale"
			}
			line = append(line, text)
		}
		lines = append(lines, strings.Join(line, " "))
	}
	constant := func(v float64) func(float64) float64 { return func(float64) float64 { return v } }
	wave := func(peak float64) func(float64) float64 {
		return func(h float64) float64 { return peak * (0.15 + 0.85*math.Exp(-(h-3.6)*(h-3.6))) }
	}
	leak := func(h float64) float64 { return (60 + 90*math.Mod(h, 2.1)) * mi }
	web, job := `namespace="shop", workload_kind="Deployment", workload="web"`, `namespace="shop", workload_kind="Job", workload="import"`
	pod := web + `, node="a", pod="web-6d4cf56db6-x2x4z", container="web"`
	add(`container_cpu_usage_seconds_total{`+pod+`}`, true, wave(0.42))
	add(`container_memory_working_set_bytes{`+pod+`}`, false, leak)
	add(`container_network_receive_bytes_total{`+pod+`}`, true, wave(90_000))
	add(`container_network_transmit_bytes_total{`+pod+`}`, true, wave(1.4*mi))
	add(`kube_pod_container_resource_requests{resource="cpu", `+pod+`}`, false, constant(0.1))
	add(`kube_pod_container_resource_limits{resource="cpu", `+pod+`}`, false, constant(4))
	add(`kube_pod_container_resource_limits{resource="memory", `+pod+`}`, false, constant(256*mi))
	add(`kube_pod_container_status_restarts_total{`+pod+`}`, false, func(h float64) float64 { return 7 + math.Floor(h/2.1) })
	add(`kube_pod_status_ready{condition="true", `+pod+`}`, false, constant(1))
	for _, container := range []string{"main", "unlimited"} {
		add(`container_cpu_usage_seconds_total{`+job+`, pod="import-q7", container="`+container+`"}`, true, constant(0.6))
		add(`container_memory_working_set_bytes{`+job+`, pod="import-q7", container="`+container+`"}`, false, constant(700*mi))
	}
	add(`kube_pod_container_resource_limits{`+job+`, pod="import-q7", container="main", resource="memory"}`, false, constant(800*mi))
	add(`muster_workload_cpu_usage_cores{node="a", `+web+`}`, false, wave(0.42))
	add(`muster_workload_memory_working_set_bytes{node="a", `+web+`}`, false, leak)
	add(`muster_workload_cpu_usage_cores{namespace="other", workload_kind="DaemonSet", workload="idle\u001b[2J"}`, false, constant(0.001))
	add(`muster_node_cpu_usage_cores{node="b"}`, false, wave(3))
	add(`muster_node_cpu_cores{node="b"}`, false, constant(4))
	add(`muster_node_memory_used_bytes{node="b"}`, false, wave(5000*mi))
	add(`muster_node_memory_total_bytes{node="b"}`, false, constant(7900*mi))
	route := `namespace="shop", kind="Ingress", name="site", service="web"`
	add(`muster_ingress_requests_total{code="2xx", `+route+`}`, true, wave(180))
	add(`muster_ingress_requests_total{code="5xx", `+route+`}`, true, func(h float64) float64 { return max(0, 12-100*math.Abs(h-4.2)) })
	add(`muster_ingress_request_duration_seconds_bucket{le="0.05", `+route+`}`, true, constant(26))
	add(`muster_ingress_request_duration_seconds_bucket{le="0.25", `+route+`}`, true, wave(180))
	add(`muster_ingress_request_duration_seconds_bucket{le="+Inf", `+route+`}`, true, wave(180))
	add(`kubelet_volume_stats_used_bytes{namespace="shop", persistentvolumeclaim="data"}`, false, func(h float64) float64 { return h * 150 * mi })
	add(`kubelet_volume_stats_capacity_bytes{namespace="shop", persistentvolumeclaim="data"}`, false, constant(1024*mi))
	history, err := promfake.Parse(now.Add(-6*time.Hour), 15*time.Second, lines...)
	if err != nil {
		t.Fatal(err)
	}
	return history
}

func serve(t *testing.T, handler http.HandlerFunc) top.Client {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return top.Client{HTTP: server.Client(), Server: server.URL}
}

// serveHistory serves range queries, each with the same warning.
func serveHistory(t *testing.T) top.Client { return serveSeries(t, sixHours(t)) }

func serveSeries(t *testing.T, history promfake.History) top.Client {
	return serve(t, func(w http.ResponseWriter, r *http.Request) {
		seconds := func(name string) int64 {
			n, _ := strconv.ParseInt(r.FormValue(name), 10, 64)
			return n
		}
		result, err := history.QueryRange(r.Context(), r.FormValue("query"), time.Unix(seconds("start"), 0), time.Unix(seconds("end"), 0), time.Duration(seconds("step"))*time.Second)
		if err == nil {
			err = json.NewEncoder(w).Encode(map[string]any{"data": map[string]any{"result": result}, "warnings": []string{"node c is down\x1b[2J"}})
		}
		if err != nil {
			t.Errorf("%s: %v", r.FormValue("query"), err)
		}
	})
}

func request(t *testing.T, namespace string, since time.Duration, args ...string) top.Request {
	r, err := top.Parse(args)
	if err != nil {
		t.Fatal(err)
	}
	r.Namespace, r.Since, r.Until, r.Now = namespace, now.Add(-since), now, now
	return r
}

func read(t *testing.T, c top.Client, r top.Request, steps int) *top.Report {
	report, err := c.Read(t.Context(), r, steps)
	if err != nil {
		t.Fatal(err)
	}
	return report
}

func draw(t *testing.T, screen top.Screen, r top.Request, report *top.Report) string {
	var out strings.Builder
	screen.Location = time.UTC
	if err := screen.Print(&out, r, report); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

func TestOutput(t *testing.T) {
	c := serveHistory(t)
	var got string
	for _, test := range []struct {
		args, namespace string
		width, steps    int
	}{
		{"workloads", "", 100, 60}, {"pods", "shop", 80, 60}, {"pods", "shop", 0, 60}, {"nodes", "shop", 80, 60}, {"routes", "shop", 80, 60}, {"pvc", "shop", 80, 60},
		{"deployment.apps/web", "shop", 80, 70}, {"deploy web", "shop", 0, 6}, {"job/import", "shop", 44, 34}, {"node/b", "shop", 80, 70}, {"ing/site", "shop", 80, 70},
	} {
		r := request(t, test.namespace, 6*time.Hour, strings.Fields(test.args)...)
		got += fmt.Sprintf("$ muster top %s --width %d\n%s\n", test.args, test.width, draw(t, top.Screen{Width: test.width}, r, read(t, c, r, test.steps)))
	}
	golden := filepath.Join("testdata", "output.txt")
	if *rewrite {
		if err := os.WriteFile(golden, []byte(got), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if want, err := os.ReadFile(golden); err != nil || got != string(want) {
		t.Errorf("the output differs from %s (%v); review it with -rewrite:\n%s", golden, err, got)
	}
}

func TestChartsFitWithAndWithoutColor(t *testing.T) {
	c, escapes, trailing := serveHistory(t), regexp.MustCompile("\x1b\\[\\d+m"), regexp.MustCompile(" +\n")
	for _, since := range []time.Duration{time.Minute, time.Hour, 49 * time.Hour, top.MaxPeriod} {
		r := request(t, "shop", since, "deploy/web")
		report := read(t, c, r, 100)
		for width := top.MinWidth; width < 220; width += 7 {
			plain, colored := draw(t, top.Screen{Width: width}, r, report), draw(t, top.Screen{Width: width, Color: true}, r, report)
			if colored == plain || trailing.ReplaceAllString(escapes.ReplaceAllString(colored, ""), "\n") != plain {
				t.Fatalf("with color:\n%s\nwithout:\n%s", colored, plain)
			}
			for line := range strings.SplitSeq(plain, "\n") {
				if utf8.RuneCountInString(line) > width {
					t.Fatalf("%v: a line is wider than %d:\n%s", since, width, plain)
				}
			}
		}
	}
}

func TestALongPeriodShowsABriefPeak(t *testing.T) {
	history, err := promfake.Parse(now.Add(-time.Hour-2*time.Minute), 15*time.Second,
		`container_memory_working_set_bytes{namespace="shop", workload_kind="Job", workload="x", pod="x", container="x"} 1 9 1 stale`,
		`node_memory_MemTotal_bytes{node="x"} 10 10 10 stale`, `node_memory_MemAvailable_bytes{node="x"} 9 1 9 stale`)
	if err != nil {
		t.Fatal(err)
	}
	for _, object := range []string{"pods", "job/x", "node/x"} {
		report := read(t, serveSeries(t, history), request(t, "shop", 72*time.Hour, object), 60)
		if len(report.Objects) != 1 || !slices.Contains(report.Objects[0].Metrics["memory"], 9) {
			t.Errorf("%s: %v", object, report.Objects)
		}
	}
}

func TestJSON(t *testing.T) {
	got, err := json.Marshal(read(t, serveHistory(t), request(t, "shop", 6*time.Hour, "job/import"), 3))
	for _, want := range []string{
		`"start":"2026-01-30T22:20:00Z","end":"2026-01-31T02:20:00Z","stepSeconds":7200`, `"cpu":"cores"`,
		`"kind":"Job","namespace":"shop","name":"import"`, `"memory":[1468006400,null,null]`, `"warnings":["node c is down?[2J"]`,
	} {
		if err != nil || !strings.Contains(string(got), want) {
			t.Errorf("no %s in %s: %v", want, got, err)
		}
	}
}

func TestEveryTypeHasValidQueries(t *testing.T) {
	c := serveHistory(t)
	for _, word := range top.Types() {
		read(t, c, request(t, "", time.Hour, word), 10)
		if r, err := top.Parse([]string{word, `x"} or {a="$by`}); err == nil {
			r.Namespace, r.Since, r.Until, r.Now = "shop", now.Add(-time.Hour), now, now
			if report := read(t, c, r, 10); len(report.Objects) > 0 {
				t.Errorf("%s: a name became part of the query: %v", word, report.Objects)
			}
		}
	}
}

func TestSortBy(t *testing.T) {
	c := serveHistory(t)
	for by, want := range map[string]string{"": "import-q7", "restarts": "web-6d4cf56db6-x2x4z", "name": "import-q7"} {
		r := request(t, "shop", 6*time.Hour, "pods")
		r.SortBy = by
		if by != "" && !slices.Contains(r.SortKeys(), by) {
			t.Errorf("%s is not in %v", by, r.SortKeys())
		}
		if got := read(t, c, r, 60).Objects[0].Name; got != want {
			t.Errorf("by %q, %s is first, want %s", by, got, want)
		}
	}
}

func TestServerErrors(t *testing.T) {
	for _, test := range []struct {
		code       int
		body, want string
	}{
		{422, `{"status":"error","error":"more than 20000 series\u001b"}`, "history: more than 20000 series?"},
		{403, `{"kind":"Status","message":"alice cannot get series"}`, "history: alice cannot get series"},
		{404, "404 page not found", "needs an upgrade"},
		{502, "<html>", "502 Bad Gateway"},
		{200, `{"data":{"result":[`, "unexpected EOF"},
	} {
		c := serve(t, func(w http.ResponseWriter, _ *http.Request) { http.Error(w, test.body, test.code) })
		if _, err := c.Read(t.Context(), request(t, "shop", time.Hour), 60); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: %v, want %s", test.body, err, test.want)
		}
	}
}
