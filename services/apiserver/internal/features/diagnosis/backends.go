package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/internal/process/instant"
)

// backendPods is the state of the pods behind a route's Service.
type backendPods struct {
	service *corev1.Service
	// pods are those that work, and working is one of them.
	pods    []*corev1.Pod
	working *corev1.Pod
	// cause is the problem of a pod that does not work.
	cause *problem
	// starting is set if the Service has pods, but none works yet.
	starting bool
	// changed is the last change of the route, the Service or the policies that may have repaired the failures.
	changed time.Time
	// ready is since when the working pods have been ready.
	ready time.Time
	// workload is that of the pods, if there is one.
	workload ref
	// redeployed is the last change of the workload that has replaced all pods, or the end of its last planned outage.
	redeployed time.Time
	// flapping is set if the workload keeps losing all its ready pods.
	flapping bool
	// stopped is set if a user has stopped the workload, or scaled it to zero.
	stopped bool
}

func (s *routeRules) backendOf(key routeBackend, route metav1.Object) (b backendPods) {
	b.service, _ = get[corev1.Service](s.scan, ref{services, key.route.namespace, key.service})
	if b.service == nil {
		b.changed = modified(route)
		return b
	}
	var oldest *member
	for m := range s.space(key.route.namespace).pods.matching(b.service.Spec.Selector) {
		if oldest == nil || m.Summary().Created < oldest.Summary().Created {
			oldest = m
		}
		b.cause = cmp.Or(b.cause, m.problem)
		if !m.works() {
			continue
		}
		if pod := as[corev1.Pod](m.Object()); pod != nil {
			b.pods = append(b.pods, pod)
			b.working = b.pods[0]
			b.ready = earliest(b.ready, condition(pod, corev1.PodReady).LastTransitionTime.Time)
		}
	}
	f := summarize(s.traffic[key])
	b.changed = s.lastRepair(key, route, b, f)
	// If an application has responded with errors, the stopped container is only its neighbour in the pod.
	responds := b.working != nil && slices.ContainsFunc(s.traffic[key], func(i Interval) bool { return i.Faults[FaultBackend] > 0 })
	b.stopped = (!responds && s.stoppedByUser(b.service)) || (b.working == nil && s.scaledToZero(b.service) != nil)
	if oldest == nil {
		return b
	}
	b.starting = b.working == nil
	b.workload = s.workloadOf(oldest.Object())
	if obj := lookUp(s.scan, b.workload); obj != nil {
		downtime := s.uptime.history.Downtime[uptimeKey(b.workload)]
		replaced := redeployed(obj, time.Unix(oldest.Summary().Created, 0))
		excused := downtime.Excused
		if b.working != nil && excused.After(b.ready) { // A server that replays its log sees an old start as a new one.
			excused = b.ready
		}
		b.redeployed = instant.Latest(replaced, excused)
		if f.fault == FaultBackend && slices.ContainsFunc(b.pods, wasRebooted) { // A reboot neither causes nor repairs such errors.
			b.redeployed = replaced
		}
		b.flapping = downtime.Flapping
	}
	return b
}

func wasRebooted(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool { return podstate.Rebooted(&c) })
}

// lastRepair returns backendPods.changed. A write cannot be told from a note, so it counts only if it could have helped. That
// excludes the Service while the route still forwards to the endpoint that has failed, and also the route if the application
// itself has failed.
func (s *routeRules) lastRepair(key routeBackend, route metav1.Object, b backendPods, f *failures) (at time.Time) {
	for _, policy := range s.policies.policiesIn(key.route.namespace) {
		at = instant.Latest(at, modified(policy))
	}
	pod, endpoint := b.culprit(f)
	forwardsToEndpoint := func(backend networkingv1.IngressServiceBackend) bool {
		port, found := routecheck.ServicePort(b.service, backend.Port, key.route.kind == ingresses)
		return backend.Name == key.service && found && routecheck.TargetPort(pod, port) == endpoint.Port()
	}
	switch {
	case pod == nil || !slices.ContainsFunc(backendsOf(route), forwardsToEndpoint):
		return instant.Latest(at, modified(route), modified(b.service))
	case f.fault == FaultBackend || f.fault == FaultHung:
		return instant.Latest(at, route.GetCreationTimestamp().Time)
	}
	return instant.Latest(at, modified(route))
}

// culprit returns the working pod with the most failures, and its endpoint. It returns nil if the proxies name none.
func (b backendPods) culprit(f *failures) (found *corev1.Pod, endpoint netip.AddrPort) {
	most := 0
	for _, address := range slices.Sorted(maps.Keys(f.endpoints)) {
		parsed, err := netip.ParseAddrPort(address)
		if err != nil || f.endpoints[address] <= most {
			continue
		}
		ip := corev1.PodIP{IP: parsed.Addr().String()}
		if i := slices.IndexFunc(b.pods, func(pod *corev1.Pod) bool { return slices.Contains(pod.Status.PodIPs, ip) }); i >= 0 {
			found = b.pods[i]
			endpoint = parsed
			most = f.endpoints[address]
		}
	}
	return found, endpoint
}

// hostnames describes the hostnames for which a route uses a Service, or any Service if that is empty. The result is empty
// if the route has no hostname.
func hostnames(route metav1.Object, service string) string {
	var all []string
	if ing, ok := route.(*networkingv1.Ingress); ok {
		all = ingressHosts(ing, service)
	} else if other := as[routeHosts](route); other != nil {
		for _, name := range other.Spec.Hostnames {
			all = append(all, string(name))
		}
	}
	switch len(all) {
	case 0:
		return ""
	case 1, 2:
		return advice.Enumerate(all)
	}
	return fmt.Sprintf("%s and %d other hostnames", all[0], len(all)-1)
}

// routeHosts is what the routes of Gateway API have in common.
type routeHosts struct {
	Spec struct {
		Hostnames []gatewayv1.Hostname `json:"hostnames"`
	} `json:"spec"`
}

func ingressHosts(ing *networkingv1.Ingress, service string) (hosts []string) {
	uses := func(b *networkingv1.IngressBackend) bool {
		return service == "" || (b != nil && b.Service != nil && b.Service.Name == service)
	}
	seen := map[string]bool{"": true}
	for _, rule := range ing.Spec.Rules {
		paths := ptr.Deref(rule.HTTP, networkingv1.HTTPIngressRuleValue{}).Paths
		routed := slices.ContainsFunc(paths, func(p networkingv1.HTTPIngressPath) bool { return uses(&p.Backend) })
		if !seen[rule.Host] && (routed || uses(ing.Spec.DefaultBackend)) {
			seen[rule.Host] = true
			hosts = append(hosts, rule.Host)
		}
	}
	return hosts
}

// titleName returns the subject of a title. It names a route by its hostnames, because the route's name may be generated.
func (s *scan) titleName(r ref) string {
	if r.kind == ingresses || r.kind == httpRoutes {
		if hosts := hostnames(lookUp(s, r), ""); hosts != "" {
			return "The route for " + hosts
		}
	}
	return r.name
}

// forHosts returns the end of a title that does not name the hostnames yet.
func forHosts(route metav1.Object, service string) string {
	if hosts := hostnames(route, service); hosts != "" {
		return " (" + hosts + ")"
	}
	return ""
}
