package verdict_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/verdict"
)

// fakeAPI stands for the API servers and the proxies behind them.
type fakeAPI struct {
	*verdict.Measurer

	mu        sync.Mutex
	pods      []*corev1.Pod
	counts    map[string]rollout.Counts // by proxy; the others never respond
	requests  int
	queryTime time.Duration
}

func startAPI(t *testing.T, counts map[string]rollout.Counts, proxies ...string) *fakeAPI {
	f := &fakeAPI{counts: counts}
	f.setProxies(proxies...)
	f.Measurer = verdict.NewMeasurer(&verdict.Cluster{API: f, Servers: func() []string { return []string{"s1", "s2"} }, Pods: func(string) []*corev1.Pod {
		f.mu.Lock()
		defer f.mu.Unlock()
		return f.pods
	}})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = f.Run(ctx) })
	t.Cleanup(func() { cancel(); running.Wait() })
	synctest.Wait()
	return f
}

// setProxies makes the named proxies ready. There is also one on a lost node.
func (f *fakeAPI) setProxies(names ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pods = []*corev1.Pod{unready(0)}
	for _, name := range names {
		f.pods = append(f.pods, ready(0))
		f.pods[len(f.pods)-1].Name = name
	}
	for _, pod := range f.pods {
		pod.Labels = map[string]string{ingressconfig.ProxyLabel: ingressconfig.ProxyName}
	}
}

func (f *fakeAPI) RoundTrip(r *http.Request) (*http.Response, error) {
	proxy := strings.TrimSuffix(strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/muster-ingress/pods/"), ":10254/proxy/trial")
	f.mu.Lock()
	f.requests++
	counts, ok := f.counts[proxy]
	f.mu.Unlock()
	select {
	case <-time.After(f.queryTime):
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	switch query := r.URL.Query().Get("query"); {
	case r.URL.Path == "/prometheus/namespaces/shop/api/v1/query" && query == "(":
		http.Error(w, `{"error":"parse\u001berror"}`, http.StatusBadRequest)
	case r.URL.Path == "/prometheus/namespaces/shop/api/v1/query":
		_, _ = fmt.Fprintf(w, `{"data":%s}`, query)
	case ok && r.URL.RawQuery == "namespace=shop&trial=t":
		_ = json.NewEncoder(w).Encode(counts)
	default:
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return w.Result(), nil
}

// observe measures for a time, like a controller, and returns the last check.
func (f *fakeAPI) observe(d time.Duration, trial string, checks rollout.Checks) rollout.Result {
	for end := time.Now().Add(d); time.Now().Before(end); time.Sleep(verdict.Interval) {
		f.Measure("shop", trial, checks)
	}
	synctest.Wait()
	results := verdict.Traffic(checks, f.Measure("shop", trial, checks))
	return results[len(results)-1]
}

func counted(failures uint64) rollout.Counts {
	return rollout.Counts{New: rollout.Side{Attempts: 50, Failures: failures}, Stable: rollout.Side{Attempts: 450}}
}

func TestMeasurerCounts(t *testing.T) {
	good := map[string]rollout.Counts{"a": counted(0), "b": counted(1)}
	for name, c := range map[string]struct {
		counts  map[string]rollout.Counts
		proxies []string
		after   time.Duration
		want    string
	}{
		"no proxies":               {nil, nil, 0, "NoData: no requests"},
		"sum":                      {good, []string{"a", "b"}, time.Second, "Passing: 1 of 100 requests failed"},
		"a silent proxy holds":     {good, []string{"a", "c"}, 20 * time.Second, "Unknown: the ingress proxy c could not be read"},
		"but not for ever":         {good, []string{"a", "c"}, 31 * time.Second, "Passing: 0 of 50"},
		"and hides no failure":     {map[string]rollout.Counts{"b": counted(20)}, []string{"a", "b"}, time.Second, "Failing: 20 of 50"},
		"all silent proxies hold":  {nil, []string{"a", "b"}, 5 * time.Minute, "Unknown: the ingress proxy a"},
		"nothing was measured yet": {nil, []string{"a"}, 0, "Unknown: not measured yet"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r := startAPI(t, c.counts, c.proxies...).observe(c.after, "t", rollout.Checks{})
			if got := fmt.Sprintf("%s: %s", r.Outcome, r.New); !strings.HasPrefix(got, c.want) {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}

func TestMeasurerReadsOnlyOnDemand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startAPI(t, map[string]rollout.Counts{"a": counted(0)}, "a")
		f.observe(time.Minute, "", rollout.Checks{})
		f.observe(time.Minute, "t", rollout.Checks{})
		time.Sleep(time.Hour)
		f.mu.Lock()
		defer f.mu.Unlock()
		if f.requests < 60 || f.requests > 71 {
			t.Errorf("a trial of a minute caused %d requests", f.requests)
		}
	})
}

func TestNamespacesShareTheReadsOfProxies(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var silent []string
		for i := range 65 {
			silent = append(silent, fmt.Sprint(i))
		}
		f := startAPI(t, nil, silent...)
		for namespace := range 18 {
			f.Measure(fmt.Sprint(namespace), "t", rollout.Checks{})
			synctest.Wait()
			f.mu.Lock()
			if f.requests != min(64+namespace, 80) {
				t.Errorf("%d namespaces have %d reads in progress", namespace+1, f.requests)
			}
			f.mu.Unlock()
		}
	})
}

func TestAQueryHasFiveSeconds(t *testing.T) {
	for took, want := range map[time.Duration]string{4999 * time.Millisecond: "no series", 5001 * time.Millisecond: "within the limit of 5s"} {
		synctest.Test(t, func(t *testing.T) {
			f := startAPI(t, nil)
			f.queryTime = took
			if r := f.observe(6*time.Second, "", rollout.Checks{Query: `{"resultType":"vector","result":[]}`}); !strings.Contains(r.New, want) {
				t.Errorf("after %v: %+v", took, r)
			}
		})
	}
}

func TestLostNodeReleasesTheStep(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := startAPI(t, map[string]rollout.Counts{"a": counted(0)}, "a", "b")
		held := f.observe(3*time.Second, "t", rollout.Checks{})
		f.setProxies("a")
		if released := f.observe(time.Second, "t", rollout.Checks{}); held.Outcome != rollout.Unknown || released.Outcome != rollout.Passing {
			t.Errorf("got %+v, then %+v", held, released)
		}
	})
}

func TestMeasurerQuery(t *testing.T) {
	for query, want := range map[string]string{
		`{"resultType":"vector","result":[]}`:                                       "Passing: the query returned no series",
		`{"resultType":"vector","result":[{"metric":{"a":"b"},"value":[1,"0.5"]}]}`: `Failing: the query returned 0.5 for {a="b"}`,
		`{"resultType":"scalar","result":[1,"1"]}`:                                  "Unknown: the query failed: the result is not an instant vector",
		`(`: "Unknown: the query failed: parse error",
	} {
		synctest.Test(t, func(t *testing.T) {
			r := startAPI(t, nil).observe(time.Minute, "", rollout.Checks{Query: query})
			if got := fmt.Sprintf("%s: %s", r.Outcome, r.New); !strings.HasPrefix(got, want) {
				t.Errorf("%s: got %q, want %q", query, got, want)
			}
		})
	}
}
