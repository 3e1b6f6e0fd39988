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
	notable := func(i Interval) bool { return i.approaches(minOccasionalShare) }
	for _, key := range slices.SortedFunc(maps.Keys(s.measuredTraffic()), func(a, b routeBackend) int {
		return cmp.Or(cmp.Compare(a.route.id(""), b.route.id("")), cmp.Compare(a.service, b.service))
	}) {
		route := lookUp(s.scan, key.route)
		if route != nil && route.GetDeletionTimestamp() == nil && slices.ContainsFunc(s.traffic[key], notable) {
			s.checkRequests(key, modified(route))
		}
	}
}

// currentFailures returns the failures of a backend that nothing has repaired, or nil. A pod that becomes ready ends a single
// outage, but not failures that recur.
func (s *routeRules) currentFailures(key routeBackend, b backendPods, routeChanged time.Time) (f *failures, recurring bool) {
	repaired := latest(routeChanged, b.changed, b.redeployed)
	f = intermittentFailuresIn(s.traffic[key], repaired, s.now)
	if f == nil && b.flapping {
		f = failuresIn(s.traffic[key], repaired, s.now)
	}
	if f != nil {
		return f, true
	}
	f = failuresIn(s.traffic[key], latest(routeChanged, b.changed, b.ready), s.now)
	if f == nil && !s.forAlerts {
		f = occasionalFailuresIn(s.traffic[key], latest(repaired, b.ready), s.now)
	}
	return f, false
}

// mayStillFail reports whether recent requests have failed, and either no later ones have succeeded or the pods were ready
// by then. That is not a problem yet, but no recovery either.
func (s *routeRules) mayStillFail(intervals []Interval, ready time.Time) bool {
	for n, i := range slices.Backward(intervals) {
		if i.fails() {
			isLast := n == len(intervals)-1
			return !s.past(i.End, maxFailureAge) && (isLast || i.Start.After(ready))
		}
	}
	return false
}

func (s *routeRules) checkRequests(key routeBackend, routeChanged time.Time) {
	b := s.backendOf(key)
	if b.stopped {
		return
	}
	if b.working != nil && s.mayStillFail(s.traffic[key], b.ready) {
		s.failingRequests = with(s.failingRequests, b.workload)
	}
	f, recurring := s.currentFailures(key, b, routeChanged)
	if f == nil {
		return
	}
	text := fmt.Sprintf("%d of %d recent requests to %s %s failed", f.failed, f.requests, key.route.kind.name, key.route.name)
	p := s.causeOf(key, b, f.fault)
	if recurring && b.flapping && (p == nil || p == s.blamed[b.workload]) {
		p = s.uptime.reportDowntime(b.workload)
	}
	switch {
	case p != nil:
		p.note("requests", text+".")
	case b.starting && !recurring:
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
		if p.cause == finding.RouteErrors {
			s.outages[key] = outage{id: p.id, last: f.last}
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
	// changed is the last change of the Service or of the policies, and ready is since when the working pods have been ready.
	changed, ready time.Time
	// workload is that of the pods, if there is one. redeployed is its last change, or the end of its last planned outage.
	workload   ref
	redeployed time.Time
	// flapping is set if the workload keeps losing all its ready pods.
	flapping bool
	// stopped is set if a user has stopped the Compose service.
	stopped bool
}

func (s *routeRules) backendOf(key routeBackend) (b backendPods) {
	for _, policy := range s.policies.policiesIn(key.route.namespace) {
		b.changed = latest(b.changed, modified(policy))
	}
	b.service, _ = get[corev1.Service](s.scan, ref{services, key.route.namespace, key.service})
	if b.service == nil {
		return b
	}
	b.changed = latest(b.changed, modified(b.service))
	var first *member
	for m := range s.space(key.route.namespace).pods.matching(b.service.Spec.Selector) {
		first = cmp.Or(first, m)
		b.cause = cmp.Or(b.cause, m.problem)
		if !m.works() {
			continue
		}
		if pod := as[corev1.Pod](m.Object()); pod != nil {
			b.working = cmp.Or(b.working, pod)
			b.ready = earliest(b.ready, condition(pod, corev1.PodReady).LastTransitionTime.Time)
		}
	}
	// If an application has responded with errors, the stopped container is only its neighbour in the pod.
	responds := b.working != nil && slices.ContainsFunc(s.traffic[key], func(i Interval) bool { return i.Faults[FaultBackend] > 0 })
	b.stopped = !responds && s.stoppedByUser(b.service)
	if first == nil {
		return b
	}
	b.starting = b.working == nil
	b.workload = s.workloadOf(first.Object())
	if obj := lookUp(s.scan, b.workload); obj != nil {
		downtime := s.uptime.history.Downtime[uptimeKey(b.workload)]
		b.redeployed = latest(modified(obj), downtime.Excused)
		b.flapping = downtime.Flapping
	}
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
	p := &problem{id: key.problemID(), cause: finding.RouteErrors, subject: key.route, since: f.first,
		title: "Requests to " + key.route.name + " fail", plural: "Requests to Service " + key.service + " fail", command: key.route.describe()}
	if key.route.kind == ingresses || key.route.kind == httpRoutes {
		p.command = key.route.explain()
	}
	observed, next := describeFault(f, key.service, b)
	p.explanation, p.next = text+": "+observed, next
	if b.working == nil {
		if b.starting {
			s.blame(p, b.workload)
		}
		return p
	}
	w, container := s.workloadOf(b.working), servingContainer(b.working, 0)
	if denial := s.policies.denials[w]; denial != "" {
		p.note("denial", denial)
	}
	s.blame(p, w)
	if slices.Contains([]string{FaultBackend, FaultHung, faultBroken, faultTimeout}, f.fault) {
		p.command = logs(w)
		p.log = logOfRun(b.working, container)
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
		return "Service " + service + " has no endpoints.", "Scale up the Service's workload if it is scaled to zero, or delete the route."
	}
	return "the ingress proxy rejects them without a backend.", "Check the route's warnings, and the size of the requests."
}
