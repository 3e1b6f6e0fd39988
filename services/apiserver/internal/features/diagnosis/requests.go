package diagnosis

import (
	"fmt"
	"strings"
	"time"

	viewv1 "github.com/musterhq/muster/proto/muster/view/v1"
)

// Requests has the workloads, Services and routes whose requests through the ingress have failed recently.
type Requests map[requestTarget]requestState

type requestTarget struct{ resource, namespace, name string }

type requestState struct {
	health           viewv1.Health
	requests, failed int
}

// ServesRequests reports whether Requests can have the objects of a resource.
func ServesRequests(resource string) bool {
	switch resource {
	case deployments.resource, statefulSets.resource, daemonSets.resource, jobs.resource, cronJobs.resource,
		services.resource, ingresses.resource:
		return true
	}
	return strings.HasSuffix(resource, "routes.gateway.networking.k8s.io")
}

// Of returns the health of an object's requests and a status word, or zero values if no request has failed. The object is
// degraded or failing if Finder.Find reports the failures, and progressing if they are too few, too new or repaired.
func (r Requests) Of(resource, namespace, name string) (viewv1.Health, string) {
	state := r[requestTarget{resource, namespace, name}]
	switch {
	case state.health == viewv1.Health_HEALTH_UNSPECIFIED:
		return state.health, ""
	case state.failed == 0: // The failures have paused, or no request has arrived.
		return state.health, "Recent errors"
	case 100*state.failed < state.requests:
		return state.health, "<1% errors"
	}
	share := float64(state.failed) / float64(max(state.requests, state.failed))
	return state.health, fmt.Sprintf("%.0f%% errors", 100*share)
}

// AssessRequests applies the rules for failed requests without searching for causes. An empty namespace selects all
// namespaces. It reads objects only in the namespaces in which requests have failed.
func AssessRequests(source Source, namespace string, now time.Time) Requests {
	s := newScan(source, namespace, now)
	rules := &routeRules{scan: s, policies: &policyRules{scan: s}}
	failed := rules.measuredTraffic()
	if len(failed) == 0 {
		return nil
	}
	rules.uptime = newUptimeRules(&podRules{scan: s})
	indexed := map[string]bool{}
	for key := range failed {
		if !indexed[key.route.namespace] {
			indexed[key.route.namespace] = true
			s.indexPods(key.route.namespace)
		}
	}
	// The backends without failures count toward the share, as they do in a chart.
	backends := map[routeBackend]requestState{}
	for _, t := range s.measured().Routes {
		if indexed[t.Namespace] {
			backends[keyOf(t)] = backends[keyOf(t)].plus(recentRequests(t.Intervals, now))
		}
	}
	all := Requests{}
	for key, state := range backends {
		rules.assessBackend(all, key, state)
	}
	return all
}

func (a requestState) plus(b requestState) requestState {
	return requestState{max(a.health, b.health), a.requests + b.requests, a.failed + b.failed}
}

// badgePeriod covers more than the minute that the newest value of a chart covers.
const badgePeriod = 90 * time.Second

func recentRequests(intervals []Interval, now time.Time) (state requestState) {
	for _, i := range intervals {
		if now.Sub(i.End) <= badgePeriod {
			state.requests += i.Requests
			state.failed += i.failed()
		}
	}
	if state.failed > 0 {
		state.health = viewv1.Health_HEALTH_PROGRESSING
	}
	return state
}

// assessBackend adds the requests of a backend to its route, its Service and the workloads of that Service's pods.
func (s *routeRules) assessBackend(all Requests, key routeBackend, state requestState) {
	route := lookUp(s.scan, key.route)
	if route == nil || route.GetDeletionTimestamp() != nil {
		return
	}
	b := s.backendOf(key, route)
	if b.stopped {
		return
	}
	f := s.currentFailures(key, b)
	if f != nil && (f.recurring || !b.starting) {
		state.health = f.health()
	}
	targets := map[ref]bool{key.route: true}
	if b.service != nil {
		targets[services.of(b.service)] = true
		owner := ""
		for m := range s.space(key.route.namespace).pods.matching(b.service.Spec.Selector) {
			if m.Summary().OwnerName != owner { // The pods of a controller are adjacent.
				owner = m.Summary().OwnerName
				targets[s.workloadOf(m.Object())] = true
			}
		}
	}
	for r := range targets {
		target := requestTarget{r.kind.resource, r.namespace, r.name}
		all[target] = all[target].plus(state)
	}
}
