package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/finding"
)

// The requests of a route fail if all of these thresholds are reached.
const (
	minFailures     = 3
	minFailureShare = 0.1
	// minFailureSpan is the time between the first and the last sample with failures. It excludes a single burst.
	minFailureSpan = 10 * time.Second
	// maxFailureAge is the age of the last failure.
	maxFailureAge = 90 * time.Second
	// missedFailures ends the problem: the requests since the last failure would have had that many at the earlier share.
	missedFailures = 5
)

// FaultBackend is the fault of a request to which the application has responded with an error.
const FaultBackend = "backend"

// The other values of the label reason of muster_ingress_errors_total.
const (
	faultBroken      = "broken"
	faultNoEndpoint  = "no_endpoint"
	faultTimeout     = "timeout"
	faultUnreachable = "unreachable"
)

// failures summarizes the requests from the start of the measurements to the last failure.
type failures struct {
	requests, failed int
	first, last      time.Time
	// fault is the most frequent.
	fault string
}

// failuresIn returns the failures in the intervals after a time, or nil if they are few or over. The intervals are sorted.
func failuresIn(intervals []Interval, after, now time.Time) *failures {
	var f failures
	byFault, since := map[string]int{}, 0
	for _, i := range intervals {
		if i.Start.Before(after) {
			continue
		}
		if since += i.Requests; len(i.Faults) == 0 {
			continue
		}
		for fault, n := range i.Faults {
			byFault[fault], f.failed = byFault[fault]+n, f.failed+n
		}
		f.requests, since = max(f.requests+since, f.failed), 0
		f.first, f.last = earliest(f.first, i.End), i.End
	}
	if f.failed < minFailures || f.last.Sub(f.first) < minFailureSpan || now.Sub(f.last) > maxFailureAge {
		return nil
	}
	if share := float64(f.failed) / float64(f.requests); share < minFailureShare || share*float64(since) >= missedFailures {
		return nil
	}
	f.fault = slices.MaxFunc(slices.Sorted(maps.Keys(byFault)), func(a, b string) int { return cmp.Compare(byFault[a], byFault[b]) })
	return &f
}

func keyOf(t RouteTraffic) routeBackend {
	k := kind{t.Kind, strings.ToLower(t.Kind) + "s.gateway.networking.k8s.io"}
	if t.Kind == ingresses.name {
		k = ingresses
	}
	return routeBackend{ref{k, t.Namespace, t.Name}, t.Service}
}

// measuredTraffic returns the sorted intervals of all nodes, for the backends that had a failure or an outage.
func (s *routeRules) measuredTraffic() map[routeBackend][]Interval {
	if s.traffic != nil {
		return s.traffic
	}
	s.traffic = map[routeBackend][]Interval{}
	for _, t := range s.measured().Routes {
		_, known := s.outages[keyOf(t)]
		failed := slices.ContainsFunc(t.Intervals, func(i Interval) bool { return len(i.Faults) > 0 })
		if (known || failed) && s.mayMeasure(t.Namespace) {
			s.traffic[keyOf(t)] = nil
		}
	}
	if len(s.traffic) == 0 {
		return s.traffic
	}
	for _, t := range s.measured().Routes {
		if intervals, failed := s.traffic[keyOf(t)]; failed {
			s.traffic[keyOf(t)] = append(intervals, t.Intervals...)
		}
	}
	for _, intervals := range s.traffic {
		slices.SortFunc(intervals, func(a, b Interval) int { return a.End.Compare(b.End) })
	}
	return s.traffic
}

// failing reports whether a route's requests for a Service fail.
func (s *routeRules) failing(route ref, service string) bool {
	return failuresIn(s.measuredTraffic()[routeBackend{route, service}], time.Time{}, s.now) != nil
}

// requestErrors reports the routes whose requests fail, and adds the count to a problem that explains the failures.
func (s *routeRules) requestErrors() {
	traffic := s.measuredTraffic()
	for _, key := range slices.SortedFunc(maps.Keys(traffic), func(a, b routeBackend) int {
		return cmp.Or(cmp.Compare(a.route.id(""), b.route.id("")), cmp.Compare(a.service, b.service))
	}) {
		route := lookUp(s.scan, key.route)
		if route == nil || route.GetDeletionTimestamp() != nil || !s.failing(key.route, key.service) {
			continue
		}
		b := s.backendOf(key)
		// Failures from before a change may have been repaired by it.
		f := failuresIn(traffic[key], latest(modified(route), b.changed), s.now)
		if f == nil {
			continue
		}
		text := fmt.Sprintf("%d of %d recent requests to %s %s failed", f.failed, f.requests, key.route.kind.name, key.route.name)
		p := s.causeOf(key, b, f.fault)
		switch {
		case p != nil:
			p.note("requests", text+".")
		case b.starting:
			continue
		default:
			p = s.report(s.unexplained(key, b, f, text))
		}
		s.blame(p, key.route)
		if p.cause == finding.NetworkPolicyDenies {
			p.tentative = false
		}
		if 2*f.failed > f.requests {
			p.health = failing
			if p.cause == finding.RouteErrors {
				s.outages[key] = outage{id: p.id, last: f.last}
			}
		}
	}
}

// backendPods is the state of the pods behind a route's Service.
type backendPods struct {
	service *corev1.Service
	// working is a pod that works, and cause the problem of a pod that does not.
	working *corev1.Pod
	cause   *problem
	// starting is set if the Service has pods, but none works yet.
	starting bool
	// changed is the last change of the Service, of the policies, or of whether any pod works.
	changed time.Time
}

func (s *routeRules) backendOf(key routeBackend) (b backendPods) {
	for _, policy := range s.policies.policiesIn(key.route.namespace) {
		b.changed = latest(b.changed, modified(policy))
	}
	if b.service, _ = get[corev1.Service](s.scan, ref{services, key.route.namespace, key.service}); b.service == nil {
		return b
	}
	var firstReady time.Time
	for m := range s.space(key.route.namespace).pods.matching(b.service.Spec.Selector) {
		b.cause, b.starting = cmp.Or(b.cause, m.problem), true
		if !m.works() {
			continue
		}
		if pod := as[corev1.Pod](m.Object()); pod != nil {
			b.working = cmp.Or(b.working, pod)
			firstReady = earliest(firstReady, condition(pod, corev1.PodReady).LastTransitionTime.Time)
		}
	}
	b.starting, b.changed = b.starting && b.working == nil, latest(b.changed, modified(b.service), firstReady)
	return b
}

// causeOf returns the known problem that explains the failures of a backend, or nil.
func (s *routeRules) causeOf(key routeBackend, b backendPods, fault string) *problem {
	if p := cmp.Or(s.causes[key], b.cause); p != nil {
		return p
	}
	if p := s.blamed[key.route]; p != nil && p.cause == finding.RouteRejected {
		return p
	}
	if b.working == nil {
		return nil
	}
	node := s.nodes.troubled[b.working.Spec.NodeName]
	losesTraffic := node != nil && (node.cause == finding.PodNetworkBroken || node.cause == finding.PodNetworkProblem)
	if losesTraffic && (fault == faultTimeout || fault == faultUnreachable) {
		return node
	}
	if p := s.blamed[s.workloadOf(b.working)]; p != nil && (p.cause == finding.OutOfMemory || p.cause == finding.NetworkPolicyDenies) {
		return p
	}
	return nil
}

// unexplained describes failures by what the proxies have observed. All routes of a Service share the problem.
func (s *routeRules) unexplained(key routeBackend, b backendPods, f *failures, text string) *problem {
	service := ref{services, key.route.namespace, key.service}
	p := &problem{id: service.id(finding.RouteErrors), cause: finding.RouteErrors, subject: key.route, since: f.first,
		title: "Requests to " + key.route.name + " fail", plural: "Requests to Service " + key.service + " fail", command: key.route.describe()}
	if key.service == "" {
		p.id = key.route.id(finding.RouteErrors)
	}
	if key.route.kind == ingresses || key.route.kind == httpRoutes {
		p.command = key.route.explain()
	}
	observed, next := describeFault(f.fault, key.service, b)
	p.explanation, p.next = text+": "+observed, next
	if b.working == nil {
		return p
	}
	w, container := s.workloadOf(b.working), servingContainer(b.working, 0)
	if denial := s.policies.denials[w]; denial != "" {
		p.note("denial", denial)
	}
	if s.blame(p, w); f.fault == FaultBackend || f.fault == faultBroken || f.fault == faultTimeout {
		p.command, p.log = logs(w), logOfRun(b.working, container)
	}
	return p
}

func describeFault(fault, service string, b backendPods) (observed, next string) {
	external := b.service != nil && b.service.Spec.Type == corev1.ServiceTypeExternalName
	switch {
	case service == "" && fault == faultBroken:
		return "the ingress proxy cannot admit them.", "Check the route's authentication service, if it has one, and the proxy's access log."
	case service == "" && (fault == faultUnreachable || fault == faultNoEndpoint): // Streams are not counted by Service.
		return "the ingress proxy reaches no endpoint of the route's backends.", "Check the backends' Services and pods."
	case service == "":
	case external && (fault == faultUnreachable || fault == faultNoEndpoint):
		return fmt.Sprintf("the ingress proxy cannot connect to %s, the externalName of Service %s.", b.service.Spec.ExternalName, service),
			"Check that the name resolves, and that the host accepts connections."
	case fault == FaultBackend:
		return "the application behind Service " + service + " responds with a 5xx status or a gRPC error.", "Read the application's logs."
	case fault == faultBroken:
		return "the application behind Service " + service + " closes the connection, or sends an invalid response.",
			"Read the application's logs, and check that the route uses the application's protocol, such as HTTPS or gRPC."
	case fault == faultTimeout:
		return "the ingress proxy timed out while it waited for Service " + service + ".",
			"Read the application's logs, and check the route's timeouts."
	case fault == faultUnreachable:
		return "the ingress proxy cannot connect to the endpoints of Service " + service + ".",
			"Check that the application listens on the target port, and that no NetworkPolicy or firewall denies the connections."
	case fault == faultNoEndpoint && b.working != nil:
		return "Service " + service + " has ready pods, but the ingress proxy uses none of them.", "Check the Service's health check."
	case fault == faultNoEndpoint:
		return "Service " + service + " has no endpoints.", "Scale up the Service's workload if it is scaled to zero, or delete the route."
	}
	return "the ingress proxy rejects them without a backend.", "Check the route's warnings, and the size of the requests."
}
