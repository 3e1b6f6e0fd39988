package metricshistory_test

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/storage"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/features/metricshistory/promapi"
)

func TestQueryLimits(t *testing.T) {
	nest := func(n int, before, inner, after string) string {
		return strings.Repeat(before, n) + inner + strings.Repeat(after, n)
	}
	for name, test := range map[string]struct {
		limit    int
		endpoint string
		query    func(n int) string
		want     string
	}{
		"text":      {16 << 10, "query", func(n int) string { return "1" + strings.Repeat(" ", n-1) }, "16 KiB"},
		"selectors": {100, "query", func(n int) string { return "a" + strings.Repeat("+a", n-1) }, "100 selectors"},
		"subquery":  {50_000, "query", func(n int) string { return fmt.Sprintf("count_over_time(vector(1)[%ds:1s])", n) }, "50000 points"},
		"nesting":   {256, "format_query", func(n int) string { return nest(n-1, "(", "1", ")") }, "256 levels"},
		"patterns":  {25, "query", func(n int) string { return "a{" + strings.Repeat(`a=~"x{999}",`, n) + "}" }, "50000 instructions"},
		// The series of x have 1 MiB of label values.
		"label bytes": {128, "query", func(n int) string {
			return "count(" + nest(n, "label_join(", "x", `,"a","","v")`) + ")"
		}, "128 MiB of labels"},
		"label steps": {238, "query", func(n int) string {
			return fmt.Sprintf(`count(label_replace(x,"a","","v","x{%d}"))`, n)
		}, "matching steps"},
		"label text":   {256, "query", func(n int) string { return `label_join(a,"a","` + strings.Repeat("-", n) + `","v")` }, "256 bytes"},
		"label copies": {64, "query", func(n int) string { return `label_join(a,"a",""` + strings.Repeat(`,"v"`, n) + ")" }, "64 copies"},
		// Each step adds 51,200 samples.
		"samples": {97, "query", func(n int) string { return fmt.Sprintf("count(sum_over_time((x @ 1e6)[%ds:1s]))", 50*n) }, "5000000 samples"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			var all []labels.Labels
			for i := range 1024 {
				all = append(all, series("x", "node", "n", "v", fmt.Sprintf("%1024d", i)))
			}
			c.node("n").record(t, time.Unix(1e6, 0), 1, all...)
			c.server("s1").expectLimit(t, test.limit, test.want, test.endpoint, func(n int) []string {
				return []string{"query", test.query(n), "time", "1e6"}
			})
		})
	}
}

// expectLimit sends the request for a limit, and for one more.
func (m *member) expectLimit(t *testing.T, limit int, message, endpoint string, parameters func(n int) []string) {
	t.Helper()
	for n, want := range map[int]string{limit: `"success"`, limit + 1: message} {
		if code, body := m.get(t, "admin", "api/v1/"+endpoint, parameters(n)...); !strings.Contains(body, want) {
			t.Errorf("%d: got %d %.300s, want %s", n, code, body, want)
		}
	}
}

func TestPointsAndDurationLimits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newCluster(t).server("s1")
		s.expectLimit(t, 11_000, "11000 points", "query_range", func(n int) []string {
			return []string{"query", "1", "start", "0", "end", strconv.Itoa(n), "step", "1"}
		})
		var delay time.Duration
		s.api = promapi.New(func(access.User, string) (storage.Queryable, error) {
			return storage.QueryableFunc(func(int64, int64) (storage.Querier, error) {
				time.Sleep(delay)
				return storage.NoopQuerier(), nil
			}), nil
		})
		s.expectLimit(t, 29, "limit of 30s", "query", func(n int) []string {
			delay = time.Duration(n)*time.Second + time.Second/2
			return []string{"query", "x", "timeout", "1h"}
		})
	})
}

// The tests run in virtual time, in which a node cannot miss its deadline.
func TestReadLimits(t *testing.T) {
	for name, test := range map[string]struct {
		limit, series, labelBytes int
		want                      string
	}{
		"series":   {20, 20_001, 1, "20000 series"},
		"one node": {16, 17_000, 1750, "32 MiB"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCluster(t)
				var all []labels.Labels
				for i := range test.series {
					all = append(all, series("x", "node", "n", "k", strconv.Itoa(i/1000), "v", fmt.Sprintf("%*d", test.labelBytes, i)))
				}
				c.node("n").record(t, time.Unix(1e6, 0), 1, all...)
				c.server("s1").expectLimit(t, test.limit, test.want, "query", func(n int) []string {
					return []string{"query", firstThousands(n), "time", "1e6"}
				})
			})
		})
	}
}

// firstThousands counts the first n thousand series of TestReadLimits.
func firstThousands(n int) string {
	pattern := "0"
	for i := 1; i < n; i++ {
		pattern += "|" + strconv.Itoa(i)
	}
	return `count(x{k=~"` + pattern + `"})`
}

// unrestricted lets every user read all series.
func (m *member) unrestricted() {
	m.api = promapi.New(func(access.User, string) (storage.Queryable, error) {
		return m.history.For(access.User{Name: "admin"}, "")
	})
}

// The query has one series. If it ran to the end of that series, it would use up the namespace's CPU time.
func TestTimeoutStopsTheEvaluation(t *testing.T) {
	const slow = "max_over_time(quantile_over_time(0.5, vector(time() * 7919 % 1009)[6h:1s])[6h:1s])"
	const path = "namespaces/shop/api/v1/query"
	s := newCluster(t).server("s1")
	s.unrestricted()
	if code, body := s.get(t, pki.UserControllerManager, path, "query", slow, "timeout", "300ms"); code != http.StatusServiceUnavailable {
		t.Errorf("%d %s", code, body)
	}
	if code, body := s.get(t, pki.UserControllerManager, path, "query", "1"); code != http.StatusOK {
		t.Errorf("the next query: %d %s", code, body)
	}
}

func TestSlowQueriesDelayNoOtherTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		c.node("n1").silent = true
		s := c.server("s1")
		s.unrestricted()
		var slow sync.WaitGroup
		defer slow.Wait()
		occupy := func(user func(i int) string, namespace string) {
			for i := range 10 {
				slow.Go(func() { s.get(t, user(i), "namespaces/"+namespace+"/api/v1/query", "query", "x") })
			}
			synctest.Wait()
		}
		expectPrompt := func(user string) {
			begin := time.Now()
			if code, body := s.get(t, user, "namespaces/shop/api/v1/query", "query", "1"); code != http.StatusOK || time.Since(begin) > 0 {
				t.Errorf("%s got %d %s after %s", user, code, body, time.Since(begin))
			}
		}
		occupy(func(i int) string { return "system:serviceaccount:a:" + strconv.Itoa(i) }, "a")
		expectPrompt("alice")
		occupy(strconv.Itoa, "a")
		occupy(func(int) string { return pki.UserControllerManager }, "a")
		occupy(func(int) string { return pki.UserControllerManager }, "b")
		expectPrompt(pki.UserControllerManager)
	})
}

func TestAMemberHasFiveSecondsToRespond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		for name, delay := range map[string]time.Duration{"slow": 5*time.Second - time.Millisecond, "late": 5*time.Second + time.Millisecond} {
			n := c.node(name)
			n.delay = delay
			n.record(t, time.Now(), 7, series("node_load1", "node", name))
		}
		s, begin := c.server("s1"), time.Now()
		s.expect(t, "admin", "sum(node_load1)", "7; the results omit node late: it did not respond within 5s")
		if took := time.Since(begin); took != 5*time.Second {
			t.Errorf("the query took %s", took)
		}
	})
}
