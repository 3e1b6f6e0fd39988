package metricshistory_test

import (
	"compress/gzip"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/fanout"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/promapi"
)

func TestResponses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.node("n").record(t, time.Now(), 1.5, series("a_total", "node", "n", "x", "\"\n"), series("b", "node", "n"))
		s := c.server("s1")
		const now, b = "946684800", `{"__name__":"b","node":"n"}`
		join := func(x string) string { return `label_join(` + x + `,"a","","a","a","a","a","a")` }
		for _, test := range []struct {
			request []string
			code    int
			want    string
		}{
			{[]string{"query", "query", "1+1"}, 200, `{"status":"success","data":{"resultType":"scalar","result":[` + now + `,"2"]}}`},
			{[]string{"query", "query", "b"}, 200, `{"resultType":"vector","result":[{"metric":` + b + `,"value":[` + now + `,"1.5"]}]}}`},
			{[]string{"query", "query", "absent_metric"}, 200, `"result":[]`},
			{[]string{"query", "query", `{node="n"}`, "limit", "1"}, 200, `}]},"warnings":["results truncated due to limit"]}`},
			{[]string{"query_range", "query", "b", "start", now, "end", "2000-01-01T00:00:00.5Z", "step", "0.5"}, 200,
				`{"resultType":"matrix","result":[{"metric":` + b + `,"values":[[` + now + `,"1.5"],[` + now + `.5,"1.5"]]}]}}`},
			{[]string{"series", "match[]", "b", "match[]", `{__name__=~"b"}`, "start", "-292273086-05-16T16:47:06Z"}, 200, `"data":[` + b + `]}`},
			{[]string{"labels"}, 200, `"data":["__name__","node","x"]}`},
			{[]string{"labels", "end", "1"}, 200, `"data":[]}`},
			{[]string{"label/__name__/values", "limit", "1"}, 200, `"data":["a_total"],"warnings"`},
			{[]string{"metadata", "metric", "a_total"}, 200, `"data":{"a_total":[{"help":"","type":"counter","unit":""}]}}`},
			{[]string{"format_query", "query", "sum(b)by(x)"}, 200, `"data":"sum by (x) (b)"`},
			{[]string{"status/buildinfo"}, 200, `"version":"3.`},
			{[]string{"rules"}, 200, `"data":{"groups":[]}`},
			{[]string{"query_exemplars"}, 200, `"data":[]`},

			{[]string{"targets"}, 404, `"errorType":"not_found"`},
			{[]string{"query", "query", "1 +\nup{a=\"ü\"} + nope(1)"}, 400, `"syntaxError":{"line":2,"column":13,"message":"unknown function`},
			{[]string{"query", "query", "sum("}, 400, `{"status":"error","errorType":"bad_data","error":"invalid parameter \"query\": 1:5: parse error`},
			{[]string{"query", "query", "b", "time", "NaN"}, 400, "valid timestamp"},
			{[]string{"query", "query", "b", "timeout", "soon"}, 400, "valid duration"},
			{[]string{"query", "query", "b", "limit", "-1"}, 400, `\"limit\"`},
			{[]string{"series"}, 400, "no match[] parameter"},
			{[]string{"series", "match[]", `{x=""}`}, 400, "non-empty matcher"},
			{[]string{"query_range", "query", "b", "start", "2", "end", "1", "step", "1"}, 400, "before start"},
			{[]string{"query_range", "query", "b", "start", "1", "end", "1", "step", "0.0001"}, 400, "at least 1ms"},
			{[]string{"query_range", "query", "b", "start", "0", "end", "1e30", "step", "200d"}, 400, "limit of 11000 points"},
			{[]string{"query", "query", strings.Repeat(" ", 17<<10)}, 400, "limit of 16 KiB"},
			{[]string{"query", "query", "b" + strings.Repeat("+b", 100)}, 422, "limit of 100 selectors"},
			{[]string{"query", "query", "vector(1)[1d:1s]"}, 422, "limit of 50000 points"},
			{[]string{"query", "query", "max_over_time(vector(1)[1s:1s])[1d:1h]"}, 422, "limit of 50000 points"},
			{[]string{"query", "query", join(join(join("b")))}, 422, "64 copies"},
			{[]string{"query", "query", join(join("b"))}, 200, "success"},
		} {
			if code, body := s.get(t, "admin", "api/v1/"+test.request[0], test.request[1:]...); code != test.code || !strings.Contains(body, test.want) {
				t.Errorf("%.100s: got %d %s, want %d %s", test.request, code, body, test.code, test.want)
			}
		}
		if _, body := s.get(t, "admin", "federate", "match[]", "a_total"); body != `a_total{instance="",node="n",x="\"\n"} 1.5 `+now+"000\n" {
			t.Errorf("federate: %s", body)
		}
		s.api = promapi.New((*metricshistory.History)(nil).For)
		if code, body := s.get(t, "admin", "api/v1/query"); code != http.StatusServiceUnavailable || !strings.Contains(body, "--server-metrics-history-size") {
			t.Errorf("disabled: %d %s", code, body)
		}
	})
}

func TestPostAndGzip(t *testing.T) {
	r := httptest.NewRequestWithContext(access.WithUser(t.Context(), access.User{Name: "admin"}), http.MethodPost, "/prometheus/api/v1/query", strings.NewReader("query=2*3&time=4"))
	r.Header = http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Accept-Encoding": {"gzip"}}
	w := httptest.NewRecorder()
	newCluster(t).server("s1").api.ServeHTTP(w, r)
	plain, err := gzip.NewReader(w.Body)
	check(t, err)
	body, err := io.ReadAll(plain)
	check(t, err)
	if !strings.Contains(string(body), `[4,"6"]`) || w.Header().Get("Content-Encoding") != "gzip" {
		t.Errorf("%v %s", w.Header(), body)
	}
}

func TestSeriesLimit(t *testing.T) {
	c := newCluster(t)
	for _, node := range []string{"n1", "n2"} {
		var all []labels.Labels
		for i := range fanout.MaxSeries/2 + 1 {
			all = append(all, series("x", "node", node, "i", strconv.Itoa(i)))
		}
		c.node(node).record(t, time.Unix(1000, 0), 1, all...)
	}
	s := c.server("s1")
	s.expect(t, "admin", `count(x{node="n1"})`, "10001", "time", "1000")
	if code, body := s.get(t, "admin", "api/v1/query", "query", "count(x)", "time", "1000"); code != http.StatusUnprocessableEntity || !strings.Contains(body, "limit of 20000 series") {
		t.Errorf("%d %s", code, body)
	}
}

func TestOneUserCannotOccupyTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t, "shop")
		c.node("n1").silent = true
		s := c.server("s1")
		codes := make(chan int)
		for range 64 {
			go func() {
				code, _ := s.get(t, "admin", "api/v1/query", "query", "x", "timeout", "1s")
				codes <- code
			}()
		}
		synctest.Wait()
		if code, body := s.get(t, "admin", "api/v1/query", "query", "1"); code != http.StatusTooManyRequests || !strings.Contains(body, "64 pending queries") {
			t.Errorf("%d %s", code, body)
		}
		begin := time.Now()
		s.expect(t, "shop", "vector(1)", "1")
		if time.Since(begin) > 0 {
			t.Errorf("another user waited for %s", time.Since(begin))
		}
		for range 64 {
			if code := <-codes; code != http.StatusServiceUnavailable {
				t.Errorf("a query that timed out returned %d", code)
			}
		}
		s.expect(t, "admin", "vector(1)", "1")
	})
}
