package ingress

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/service"
	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/internal/model/routecheck"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

// inspectTimeout limits the queries to nodes for all backends together, so that an unresponsive node cannot
// block the explanation.
const inspectTimeout = 5 * time.Second

// checkListening reports endpoints that are ready but accept no connections. For an administrator, their node
// tests this. Other users get only a comparison with the pod's declared ports, which are optional.
func (q *explainer) checkListening(ctx context.Context, s *corev1.Service, port corev1.ServicePort, pods []*corev1.Pod, ready []endpoint) {
	first := ready[0]
	seen := q.inspect(ctx, s, first.node)
	if fault := service.NetworkFault(first.node, seen); fault != "" && (first.pod == nil || !first.pod.Spec.HostNetwork) {
		q.problemf("proxies on other nodes cannot reach the backends: %s", fault)
		return
	}
	refusal, tried := refusalAt(seen.GetRoutes(), ready)
	if !tried {
		if c := routecheck.SuspectPort(s, pods, port); c != nil {
			q.found(c, "")
		}
	}
	if refusal == "" {
		return
	}
	if c := service.Refusal(s, port, pods, seen); c != nil {
		q.found(c, "")
	} else {
		q.problemf("the pods of the Service %s/%s do not accept connections (%s): %s", s.Namespace, s.Name, refusal, service.RefusalAdvice)
	}
}

// hintHealthCheck notes that the proxies may withhold requests from ready endpoints. Only the proxies know if
// they do.
func (q *explainer) hintHealthCheck(s *corev1.Service, port corev1.ServicePort) {
	check, _ := ingressconfig.CheckOf(s, port) // The controller warns of an invalid check.
	if check == nil || q.foreign || q.settings.Passthrough || (q.settings.ClusterIP && net.ParseIP(s.Spec.ClusterIP) != nil) {
		return
	}
	q.hintf("the Service %s/%s has a health check of %s, and only the proxies know which endpoints fail it: if requests return 503, see `kubectl -n %s logs daemonset/proxy | grep 'health check'`",
		s.Namespace, s.Name, check.Path, ingressconfig.Namespace)
}

// inspect returns a node's view of a Service, or nil if the node cannot be queried.
func (q *explainer) inspect(ctx context.Context, s *corev1.Service, node string) *agentv1.InspectServiceResponse {
	if node == "" {
		return nil
	}
	ctx, cancel := context.WithDeadline(ctx, q.began.Add(inspectTimeout))
	defer cancel()
	response, err := clusterv1.NewClusterServiceClient(q.client.Conn()).InspectService(ctx, &clusterv1.InspectServiceRequest{
		Node: node, Service: &agentv1.InspectServiceRequest{Namespace: s.Namespace, Name: s.Name},
	})
	if err != nil {
		return nil
	}
	return response.GetService()
}

// refusalAt says why the first endpoint's node could not connect to that endpoint, unless the second endpoint
// accepted a connection. A NetworkPolicy can be ruled out only for the node's own pods.
func refusalAt(routes []*agentv1.ServiceRoute, ready []endpoint) (refusal string, tried bool) {
	errors := map[string]string{}
	for _, r := range routes {
		for _, e := range r.GetEndpoints() {
			if r.GetProtocol() == string(corev1.ProtocolTCP) {
				errors[e.GetAddress()] = e.GetError()
			}
		}
	}
	why, tried := errors[ready[0].String()]
	// A node tests only the first few endpoints, and the untested endpoints have no error either.
	if !tried || slices.ContainsFunc(ready[:min(len(ready), 2)], func(e endpoint) bool { why, tried := errors[e.String()]; return tried && why == "" }) {
		return "", tried
	}
	return ready[0].String() + ": " + why, true
}

// checkNetworkPolicies reports NetworkPolicies that block Muster's proxies from the first endpoint. It
// evaluates them as the endpoint's node does.
func (q *explainer) checkNetworkPolicies(ctx context.Context, s *corev1.Service, ready []endpoint) {
	to, err := netip.ParseAddr(ready[0].host)
	if q.foreign || ready[0].pod == nil || err != nil {
		return
	}
	policies, err := sdk.List[*networkingv1.NetworkPolicy](ctx, q.client, sdk.ListOptions{Namespace: s.Namespace})
	if !q.read("NetworkPolicies in "+s.Namespace, err) || len(policies.Items) == 0 {
		return
	}
	var proxies routecheck.Proxies
	if pods, err := q.proxyPods(ctx); err == nil {
		proxies.Pods = pods.Items
		proxies.Namespace, _ = sdk.Get[*corev1.Namespace](ctx, q.client, "", ingressconfig.Namespace) // The caller may not read it.
	}
	c, exact := proxies.Denied(q.route, policies.Items, ready[0].pod, netip.AddrPortFrom(to, uint16(ready[0].port)))
	switch {
	case c != nil && exact:
		q.found(c, "")
	case c != nil:
		q.hintf("if the proxies, which you cannot read, have their usual labels: %s", c)
	}
}
