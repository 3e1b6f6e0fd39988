package diagnosis_test

import (
	"slices"
	"strings"
	"testing"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis"
	"github.com/musterhq/muster/services/apiserver/internal/features/diagnosis/health"
)

// samples returns n intervals with 1000 requests each.
func samples(n, failed int) [][2]int { return slices.Repeat([][2]int{{1000, failed}}, n) }

func TestRequestsAgreeWithProblems(t *testing.T) {
	for name, c := range map[string]struct {
		counts [][2]int
		want   string
		alerts int
	}{
		"all fail":          {samples(8, 1000), "FAILING 100% errors", 1},
		"half fail":         {samples(8, 500), "DEGRADED 50% errors", 1},
		"a tenth fails":     {samples(8, 100), "DEGRADED 10% errors", 1},
		"few fail":          {samples(8, 30), "PROGRESSING 3% errors", 0},
		"very few fail":     {samples(8, 1), "PROGRESSING <1% errors", 0},
		"none fails":        {samples(8, 0), "UNSPECIFIED ", 0},
		"the first sample":  {samples(1, 1000), "PROGRESSING 100% errors", 0},
		"just recovered":    {append(samples(4, 1000), samples(1, 0)...), "PROGRESSING 80% errors", 0},
		"few, and then not": {append(samples(4, 50), samples(1, 0)...), "PROGRESSING 4% errors", 0},
		"down for 45 s":     {slices.Concat(samples(16, 0), samples(3, 1000)), "FAILING 43% errors", 1},
		"down after errors": {slices.Concat(samples(15, 150), samples(5, 1000)), "FAILING 76% errors", 1},
		"short outages":     {slices.Concat(samples(20, 0), samples(1, 1000), samples(5, 0), samples(1, 1000)), "DEGRADED 29% errors", 1},
		"down again":        {slices.Concat(samples(6, 1000), samples(20, 0), samples(3, 1000)), "FAILING 43% errors", 1},
		"long recovered":    {append(samples(4, 1000), samples(7, 0)...), "UNSPECIFIED ", 0},
	} {
		t.Run(name, func(t *testing.T) {
			source := parse(t, site()...)
			source.measured = traffic("backend", c.counts...)
			var reported viewv1.Health
			for _, p := range find(source).Problems {
				reported = max(reported, p.Health)
			}
			requests := diagnosis.AssessRequests(source, "", now)
			for resource, name := range map[string]string{"deployments.apps": "web", "services": "web", "ingresses.networking.k8s.io": "site"} {
				h, word := requests.Of(resource, "shop", name)
				got := strings.TrimPrefix(h.String(), "HEALTH_") + " " + word
				if got != c.want || !diagnosis.ServesRequests(resource) {
					t.Errorf("%s: got %q, want %q", resource, got, c.want)
				}
				if health.Unhealthy(max(h, reported)) && h != reported {
					t.Errorf("%s is %v, but its problem is %v", resource, h, reported)
				}
			}
			alerts := new(diagnosis.Finder).Report(source, nil, now).Problems
			if len(alerts) != c.alerts {
				t.Errorf("got %d problems for alerts, want %d", len(alerts), c.alerts)
			}
		})
	}
}

func TestRequestsOfARouteWithTwoServices(t *testing.T) {
	source := parse(t, site(service("api", "app: api"))...)
	source.measured = traffic("backend", samples(4, 1000)...)
	source.measured.Routes[0].Service = "api"
	source.measured.Routes = append(source.measured.Routes, traffic("backend", samples(4, 0)...).Routes...)
	requests := diagnosis.AssessRequests(source, "shop", now)
	_, route := requests.Of("ingresses.networking.k8s.io", "shop", "site")
	_, neighbor := requests.Of("deployments.apps", "shop", "web")
	if route != "50% errors" || neighbor != "" {
		t.Errorf("the route has %q, and the working Deployment %q", route, neighbor)
	}
}

func TestRequestsNeedAccessToMetrics(t *testing.T) {
	source := parse(t, site()...)
	source.measured = traffic("backend", samples(4, 1000)...)
	source.denied = list{"series.metrics.muster.io"}
	for _, namespace := range []string{"", "shop"} {
		requests := diagnosis.AssessRequests(source, namespace, now)
		if len(requests) > 0 {
			t.Errorf("namespace %q: %v", namespace, requests)
		}
	}
}
