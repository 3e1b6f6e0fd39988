package ingress

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"strconv"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/service"
	"github.com/musterhq/muster/internal/model/ingressclass"
	"github.com/musterhq/muster/internal/model/routecheck"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/services/controllermanager/features/ingress/translate"
)

// target is a port of a Service, as a rule names it.
type target struct {
	namespace, name string
	port            networkingv1.ServiceBackendPort
}

// backend adds the backend of a rule. Each target is inspected once, however many rules name it.
func (q *explainer) backend(ctx context.Context, rule string, t target) {
	b, known := q.targets[t]
	if !known {
		b = q.inspectBackend(ctx, t)
		q.targets[t] = b
	}
	b.Rule = rule
	q.Backends = append(q.Backends, b)
}

func (q *explainer) inspectBackend(ctx context.Context, t target) Backend {
	s, port, note := q.locate(ctx, t)
	b := Backend{Service: q.qualified(t.namespace, t.name), Port: routecheck.PortText(t.port), Ready: []string{}, Note: note}
	if note == "" {
		b.Ready, b.Note = q.endpoints(ctx, s, port)
	}
	external := s != nil && s.Spec.Type == corev1.ServiceTypeExternalName
	if len(b.Ready) > 0 || external {
		q.hintHealthCheck(s, port)
	}
	return b
}

// locate returns the Service and its port if they exist, and a note if there are no endpoints to look for.
func (q *explainer) locate(ctx context.Context, t target) (s *corev1.Service, port corev1.ServicePort, note string) {
	s, err := sdk.Get[*corev1.Service](ctx, q.client, t.namespace, t.name)
	switch {
	case apierrors.IsNotFound(err):
		q.missingBackend(q.route.MissingService(q.qualified(t.namespace, t.name)), "kubectl get services -n "+t.namespace)
		return nil, port, "no such Service"
	case !q.read("Services in "+t.namespace, err):
		return nil, port, "unknown"
	}
	if q.route.Ingress != nil && !q.foreign {
		if why := translate.ForeignGuard(ingressclass.Of(q.route.Ingress), s); why != "" {
			q.problemf("%s", why)
		}
	}
	port, wrong := q.route.Port(s, t.port)
	switch {
	case s.Spec.Type == corev1.ServiceTypeExternalName:
		return s, port, "ExternalName " + s.Spec.ExternalName
	case wrong != nil:
		q.missingBackend(wrong, "")
		return s, port, "no such port"
	}
	return s, port, ""
}

// missingBackend adds the cause of a missing Service or port. It replaces the route's condition, which has no remedy.
func (q *explainer) missingBackend(c *routecheck.Cause, command string) {
	if q.backendNotFound != nil {
		replaced := q.backendNotFound.String()
		q.Problems = slices.DeleteFunc(q.Problems, func(problem string) bool { return problem == replaced })
		q.Causes = slices.DeleteFunc(q.Causes, func(other *routecheck.Cause) bool { return other.String() == replaced })
	}
	q.found(c, command)
}

// endpoint is a ready endpoint.
type endpoint struct {
	host string
	port int32
	node string
	// pod is nil if there is none, or the caller may not read it.
	pod *corev1.Pod
}

func (e endpoint) String() string { return net.JoinHostPort(e.host, strconv.Itoa(int(e.port))) }

// endpoints returns the ready endpoints of a port, or why there are none.
func (q *explainer) endpoints(ctx context.Context, s *corev1.Service, port corev1.ServicePort) (addresses []string, note string) {
	found, err := sdk.List[*discoveryv1.EndpointSlice](ctx, q.client,
		sdk.ListOptions{Namespace: s.Namespace, LabelSelector: labels.Set{discoveryv1.LabelServiceName: s.Name}.String()})
	if !q.read("EndpointSlices in "+s.Namespace, err) {
		return []string{}, "unknown"
	}
	pods, known := q.pods(ctx, s)
	ready := readyAt(s, found.Items, port.Name, pods)
	if len(ready) == 0 {
		q.noEndpoints(ctx, s, port, pods, known)
		return []string{}, "none"
	}
	q.checkListening(ctx, s, port, pods, ready)
	q.checkNetworkPolicies(ctx, s, ready)
	for _, e := range ready {
		addresses = append(addresses, e.String())
	}
	return slices.Compact(addresses), ""
}

// noEndpoints says why a port has no ready endpoint. If the pods are the cause, only a server can say more.
func (q *explainer) noEndpoints(ctx context.Context, s *corev1.Service, port corev1.ServicePort, pods []*corev1.Pod, known bool) {
	if known && len(pods) == 0 {
		q.problemf("%s", service.GatherEmptySelector(ctx, q.client, s).Problem(s, &q.List))
	} else if c := routecheck.MissingPortName(s, pods, port); c != nil {
		q.found(c, "")
	} else {
		q.problemf("the Service %s/%s has no ready endpoint: see `muster explain service -n %[1]s %[2]s`", s.Namespace, s.Name)
	}
}

// pods returns the pods that a Service selects, and whether they are known.
func (q *explainer) pods(ctx context.Context, s *corev1.Service) ([]*corev1.Pod, bool) {
	if len(s.Spec.Selector) == 0 {
		return nil, false
	}
	found, err := sdk.List[*corev1.Pod](ctx, q.client, sdk.ListOptions{Namespace: s.Namespace, LabelSelector: labels.Set(s.Spec.Selector).String()})
	if !q.read("pods in "+s.Namespace, err) {
		return nil, false
	}
	return found.Items, true
}

func readyAt(s *corev1.Service, all []*discoveryv1.EndpointSlice, portName string, pods []*corev1.Pod) (out []endpoint) {
	byName := map[string]*corev1.Pod{}
	for _, pod := range pods {
		byName[pod.Name] = pod
	}
	for _, slice := range all {
		i := slices.IndexFunc(slice.Ports, func(p discoveryv1.EndpointPort) bool { return ptr.Deref(p.Name, "") == portName && p.Port != nil })
		for _, e := range slice.Endpoints {
			if i >= 0 && len(e.Addresses) > 0 && ptr.Deref(e.Conditions.Ready, true) && !service.IsFallback(s, &e) {
				pod := byName[ptr.Deref(e.TargetRef, corev1.ObjectReference{}).Name]
				out = append(out, endpoint{e.Addresses[0], *slice.Ports[i].Port, ptr.Deref(e.NodeName, ""), pod})
			}
		}
	}
	// This is the order in which a node tests them.
	slices.SortFunc(out, func(a, b endpoint) int {
		x, _ := netip.ParseAddrPort(a.String())
		y, _ := netip.ParseAddrPort(b.String())
		return cmp.Or(x.Compare(y), cmp.Compare(a.String(), b.String()))
	})
	return out
}
