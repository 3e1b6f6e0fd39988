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

	"github.com/musterhq/muster/cmd/muster/internal/explain/service"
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
		b = Backend{Service: t.name, Port: routecheck.PortText(t.port), Ready: []string{}}
		if t.namespace != q.Namespace {
			b.Service = t.namespace + "/" + t.name
		}
		s, port, note := q.locate(ctx, t)
		if b.Note = note; note == "" {
			b.Ready, b.Note = q.endpoints(ctx, s, port)
		}
		if len(b.Ready) > 0 || s != nil && s.Spec.Type == corev1.ServiceTypeExternalName {
			q.hintHealthCheck(s, port)
		}
		q.targets[t] = b
	}
	b.Rule = rule
	q.Backends = append(q.Backends, b)
}

// locate returns the Service and its port if they exist, and a note if there are no endpoints to look for.
func (q *explainer) locate(ctx context.Context, t target) (s *corev1.Service, port corev1.ServicePort, note string) {
	s, err := sdk.Get[*corev1.Service](ctx, q.client, t.namespace, t.name)
	switch {
	case apierrors.IsNotFound(err):
		q.missingBackendf("there is no Service %s/%s: list the namespace's Services with `kubectl -n %[1]s get services`", t.namespace, t.name)
		return nil, port, "no such Service"
	case !q.read("Services in "+t.namespace, err):
		return nil, port, "unknown"
	}
	port, found := routecheck.ServicePort(s, t.port, q.ingress != nil && ingressclass.Of(q.ingress) == ingressclass.Nginx)
	if q.ingress != nil && !q.foreign {
		if why := translate.ForeignGuard(ingressclass.Of(q.ingress), s); why != "" {
			q.problemf("%s", why)
		}
	}
	switch {
	case s.Spec.Type == corev1.ServiceTypeExternalName:
		return s, port, "ExternalName " + s.Spec.ExternalName
	case !found:
		q.missingBackendf("the Service %s/%s has no TCP port %s: use a port that `kubectl -n %[1]s describe service %[2]s` lists, not its targetPort", s.Namespace, s.Name, routecheck.PortText(t.port))
		return s, port, "no such port"
	}
	return s, port, ""
}

// missingBackendf adds the problem of a missing Service or port. It replaces the route's condition, which has no remedy.
func (q *explainer) missingBackendf(format string, args ...any) {
	q.Problems = slices.DeleteFunc(q.Problems, func(problem string) bool { return problem == q.backendNotFound })
	q.problemf(format, args...)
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
	switch {
	case len(ready) == 0 && known && len(pods) == 0:
		q.problemf("the Service %s/%s selects no pod: compare %s with `kubectl -n %[1]s get pods --show-labels`", s.Namespace, s.Name, labels.Set(s.Spec.Selector))
		return []string{}, "none"
	case len(ready) == 0:
		q.problemf("the Service %s/%s has no ready endpoint: see `muster explain service -n %[1]s %[2]s`", s.Namespace, s.Name)
		return []string{}, "none"
	}
	q.checkListening(ctx, s, ready)
	q.checkNetworkPolicies(ctx, s, ready)
	for _, e := range ready {
		addresses = append(addresses, e.String())
	}
	return slices.Compact(addresses), ""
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
