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
	"github.com/musterhq/muster/services/apiserver/internal/metricshistory/promapi"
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
		"label bytes": {128, "query", func(n int) string { return "count(" + nest(n, "label_join(", "x", `,"a","","v")`) + ")" }, "128 MiB of labels"},
		"label steps": {238, "query", func(n int) string { return fmt.Sprintf(`count(label_replace(x,"a","","v","x{%d}"))`, n) }, "matching steps"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t)
			var all []labels.Labels
			for i := range 1024 {
				all = append(all, series("x", "node", "n", "v", fmt.Sprintf("%1024d", i)))
			}
			c.node("n").record(t, time.Unix(1e6, 0), 1, all...)
			s := c.server("s1")
			for n, want := range map[int]string{test.limit: `"success"`, test.limit + 1: test.want} {
				if code, body := s.get(t, "admin", "api/v1/"+test.endpoint, "query", test.query(n), "time", "1e6"); !strings.Contains(body, want) {
					t.Errorf("%d: got %d %.300s, want %s", n, code, body, want)
				}
			}
		})
	}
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
