package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/process/instant"
)

// FaultBackend is the fault of a request to which the application has responded with an error.
const FaultBackend = "backend"

// FaultHung is the fault of a request that muster_ingress_hung_requests_total counts.
const FaultHung = "hung"

// The other values of the label reason of muster_ingress_errors_total.
const (
	faultBroken      = "broken"
	faultNoEndpoint  = "no_endpoint"
	faultTimeout     = "timeout"
	faultUnreachable = "unreachable"
)

func keyOf(t RouteTraffic) routeBackend {
	k := kind{t.Kind, strings.ToLower(t.Kind) + "s.gateway.networking.k8s.io"}
	if t.Kind == ingresses.name {
		k = ingresses
	}
	return routeBackend{ref{k, t.Namespace, t.Name}, t.Service}
}

// problemID returns the ID of a backend's RouteErrors. All routes of a Service share it.
func (key routeBackend) problemID() string {
	if key.service == "" {
		return key.route.id(finding.RouteErrors)
	}
	return ref{services, key.route.namespace, key.service}.id(finding.RouteErrors)
}

// measuredTraffic returns the sorted intervals of all nodes, for the backends that had a failure.
func (s *routeRules) measuredTraffic() map[routeBackend][]Interval {
	if s.traffic != nil {
		return s.traffic
	}
	s.traffic = map[routeBackend][]Interval{}
	for _, t := range s.measured().Routes {
		failed := slices.ContainsFunc(t.Intervals, func(i Interval) bool { return len(i.Faults) > 0 })
		if failed && s.mayMeasure(t.Namespace) {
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
	for key, intervals := range s.traffic {
		slices.SortStableFunc(intervals, func(a, b Interval) int { return a.End.Compare(b.End) })
		s.traffic[key] = Recent(intervals, s.now)
	}
	return s.traffic
}

// failing reports whether a route's requests for a Service fail.
func (s *routeRules) failing(route ref, service string) bool {
	return failuresIn(s.measuredTraffic()[routeBackend{route, service}], s.now) != nil
}

// requestErrors reports the routes whose requests fail, and adds the count to a problem that explains the failures.
func (s *routeRules) requestErrors() {
	for _, key := range slices.SortedFunc(maps.Keys(s.measuredTraffic()), func(a, b routeBackend) int {
		return cmp.Or(cmp.Compare(a.route.id(""), b.route.id("")), cmp.Compare(a.service, b.service))
	}) {
		route := lookUp(s.scan, key.route)
		if route != nil && route.GetDeletionTimestamp() == nil && slices.ContainsFunc(s.traffic[key], Interval.fails) {
			s.checkRequests(key, route)
		}
	}
}

// currentFailures returns the failures of a backend that nothing has repaired, or nil.
func (s *routeRules) currentFailures(key routeBackend, b backendPods) *failures {
	f := failuresIn(unrepaired(s.traffic[key], instant.Latest(b.changed, b.redeployed)), s.now)
	switch {
	case f == nil || f.recurring || b.flapping || b.starting:
		return f
	case f.fault == faultNoEndpoint: // A ready pod ends a single outage.
		return failuresIn(startingAt(s.traffic[key], instant.Latest(f.first, b.ready)), s.now)
	case f.fault == faultUnreachable: // Without a probe, a pod is ready before it listens.
		return failuresIn(startingAt(s.traffic[key], instant.Latest(f.first, b.ready.Add(startGrace))), s.now)
	case b.redeployed.After(f.first) && f.last.Before(b.ready.Add(shortGrace)): // Only the replaced pods have failed.
		return nil
	}
	return f
}

// mayStillFail reports whether the last requests to a backend's present pods have failed. That may be too little for a
// problem, but is no recovery.
func (s *routeRules) mayStillFail(key routeBackend, b backendPods) bool {
	intervals := startingAt(s.traffic[key], instant.Latest(b.changed, b.ready))
	return len(intervals) > 0 && intervals[len(intervals)-1].fails()
}

func (s *routeRules) checkRequests(key routeBackend, route metav1.Object) {
	b := s.backendOf(key, route)
	if b.stopped {
		return
	}
	f := s.currentFailures(key, b)
	if b.working != nil && (f != nil || s.mayStillFail(key, b)) {
		s.failingRequests = with(s.failingRequests, b.workload)
	}
	if f == nil {
		return
	}
	if culprit, _ := b.culprit(f); culprit != nil {
		b.working = culprit
		b.workload = s.workloadOf(culprit)
	}
	text := fmt.Sprintf("%d of %d recent requests to %s %s failed", f.failed, f.requests, key.route.kind.name, key.route.name)
	p := s.causeOf(key, b, f.fault)
	if b.flapping && (p == nil || p == s.blamed[b.workload]) {
		p = s.uptime.reportDowntime(b.workload)
	}
	switch {
	case p != nil:
		p.note("requests", text+".")
	case b.starting && !f.recurring:
		return
	default:
		p = s.report(s.unexplained(key, b, f, text))
	}
	s.blame(p, key.route)
	if p.cause == finding.NetworkPolicyDenies {
		p.tentative = false
	}
	if f.health() == failing {
		p.health = failing
		s.downForClients = with(s.downForClients, b.workload)
	}
}

// causeOf returns the known problem that explains the failures of a backend, or nil.
func (s *routeRules) causeOf(key routeBackend, b backendPods, fault string) *problem {
	if p := cmp.Or(s.causes[key], b.cause); p != nil {
		return p
	}
	if p := s.blamed[key.route]; p != nil {
		lacksBackend := key.service == "" && (p.cause == finding.MissingService || p.cause == finding.WrongPort)
		if lacksBackend || p.cause == finding.RouteRejected {
			return p
		}
	}
	if p := s.uptime.unstable[b.workload]; p != nil {
		return p
	}
	if b.working == nil {
		return nil
	}
	node := s.nodes.troubled[b.working.Spec.NodeName]
	losesTraffic := node != nil && (node.cause == finding.PodNetworkBroken || node.cause == finding.PodNetworkProblem)
	if losesTraffic && (fault == faultTimeout || fault == faultUnreachable || fault == FaultHung) {
		return node
	}
	if p := s.blamed[s.workloadOf(b.working)]; p != nil && (p.cause == finding.OutOfMemory || p.cause == finding.NetworkPolicyDenies) {
		return p
	}
	return nil
}

// unexplained describes failures by what the proxies have observed. All routes of a Service share the problem.
func (s *routeRules) unexplained(key routeBackend, b backendPods, f *failures, text string) *problem {
	site := cmp.Or(hostnames(lookUp(s.scan, key.route), key.service), key.route.name)
	p := &problem{id: key.problemID(), cause: finding.RouteErrors, subject: key.route, since: f.first,
		title: "Requests to " + site + " fail", plural: "Requests to " + site + " and other routes of Service " + key.service + " fail",
		command: key.route.describe()}
	if key.route.kind == ingresses || key.route.kind == httpRoutes {
		p.command = key.route.explain()
	}
	observed, next := describeFault(f, key.service, b)
	p.explanation, p.next = text+": "+observed, next
	if f.down && s.past(f.last, longGrace) {
		p.note("quiet", "No request has arrived since. A successful request ends the problem.")
	}
	if b.working == nil {
		if b.starting {
			s.blame(p, b.workload)
		}
		return p
	}
	w := s.workloadOf(b.working)
	_, endpoint := b.culprit(f)
	container := servingContainer(b.working, endpoint.Port())
	alone := len(b.pods) > 1 && len(f.endpoints) > 0 && 3*f.endpoints[endpoint.String()] > 2*f.failed
	if alone {
		p.note("pod", fmt.Sprintf("Most failures come from pod %s, one of %d ready pods.", b.working.Name, len(b.pods)))
	}
	if denial := s.policies.denials[w]; denial != "" {
		p.note("denial", denial)
	}
	s.blame(p, w)
	if slices.Contains([]string{FaultBackend, FaultHung, faultBroken, faultTimeout}, f.fault) {
		p.command = logs(w)
		p.log = logOfRun(b.working, container)
		if alone {
			p.command = containerLogs(b.working, container)
		}
	}
	return p
}

func describeFault(f *failures, service string, b backendPods) (observed, next string) {
	fault := f.fault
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
	case fault == FaultHung:
		return "the clients gave up while they waited for a response from Service " + service + ".",
			"Read the application's logs, and check whether the application is overloaded or waits for a dependency."
	case fault == faultUnreachable:
		return "the ingress proxy cannot connect to the endpoints of Service " + service + ".",
			"Check that the application listens on the target port, and that no NetworkPolicy or firewall denies the connections."
	case fault == faultNoEndpoint && (b.starting || b.ready.After(f.first)):
		return "Service " + service + " had no ready pod at times.", "Check the readiness probe and the events of the Service's pods."
	case fault == faultNoEndpoint && b.working != nil:
		return "Service " + service + " has ready pods, but the ingress proxy uses none of them.", "Check the Service's health check."
	case fault == faultNoEndpoint:
		return "Service " + service + " has no endpoints.", "Check the Service's workload, or delete the route."
	}
	return "the ingress proxy rejects them without a backend.", "Check the route's warnings, and the size of the requests."
}
