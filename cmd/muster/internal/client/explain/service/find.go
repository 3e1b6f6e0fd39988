package service

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/nodestate"
	"github.com/musterhq/muster/internal/model/podstate"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

const adminOnly = "only an administrator can test connections, but `muster status` reports pods that refuse them"

// Find returns the named Service in the namespace, or the Service in any namespace that has an address:
// 10.96.3.4, 10.96.3.4:80, NODE-ADDRESS:30080 or a load balancer address.
func Find(ctx context.Context, client *sdk.Client, namespace, nameOrAddress string) (*corev1.Service, error) {
	address, port, ok := parseAddress(nameOrAddress)
	if !ok {
		return sdk.Get[*corev1.Service](ctx, client, namespace, nameOrAddress)
	}
	services, err := sdk.List[*corev1.Service](ctx, client, sdk.ListOptions{})
	if err != nil {
		return nil, err
	}
	nodes, err := sdk.List[*corev1.Node](ctx, client, sdk.ListOptions{})
	if err != nil {
		return nil, err
	}
	if s := At(services.Items, nodes.Items, address, port); s != nil {
		return s, nil
	}
	return nil, fmt.Errorf("no Service has the address %s: list the addresses and ports with `kubectl get services -A`", nameOrAddress)
}

// At returns the Service that has an address, or nil. Port 0 matches any port, except on a node address,
// which Services share.
func At(services []*corev1.Service, nodes []*corev1.Node, address netip.Addr, port uint16) *corev1.Service {
	is := func(text string) bool {
		a, err := netip.ParseAddr(text)
		return err == nil && a == address
	}
	onNode := slices.ContainsFunc(nodes, func(n *corev1.Node) bool {
		return slices.ContainsFunc(n.Status.Addresses, func(a corev1.NodeAddress) bool { return is(a.Address) })
	})
	if onNode && port == 0 {
		return nil
	}
	// A load balancer's address comes before externalIPs, as on the nodes.
	for _, of := range []func(*corev1.Service) []string{clusterIPs, ingressIPs, func(s *corev1.Service) []string { return s.Spec.ExternalIPs }} {
		for _, s := range services {
			if slices.ContainsFunc(of(s), is) && (port == 0 || hasPortNumber(s, port, func(p *corev1.ServicePort) int32 { return p.Port })) {
				return s
			}
		}
	}
	for _, s := range services {
		if onNode && (s.Spec.HealthCheckNodePort == int32(port) || hasPortNumber(s, port, func(p *corev1.ServicePort) int32 { return p.NodePort })) {
			return s
		}
	}
	return nil
}

func parseAddress(text string) (addr netip.Addr, port uint16, ok bool) {
	if both, err := netip.ParseAddrPort(text); err == nil {
		return both.Addr(), both.Port(), true
	}
	addr, err := netip.ParseAddr(text)
	return addr, 0, err == nil
}

func hasPortNumber(s *corev1.Service, port uint16, of func(*corev1.ServicePort) int32) bool {
	return slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return of(&p) == int32(port) })
}

// Gather collects the facts about a Service as a node sees it. If node is empty, it uses the node that
// announces the load balancer address, or else the first ready node.
func Gather(ctx context.Context, client *sdk.Client, s *corev1.Service, node string) (Facts, error) {
	f := Facts{Service: s, Node: node}
	found, err := sdk.List[*discoveryv1.EndpointSlice](ctx, client,
		sdk.ListOptions{Namespace: s.Namespace, LabelSelector: labels.Set{discoveryv1.LabelServiceName: s.Name}.String()})
	if err != nil {
		return f, err
	}
	f.Slices = found.Items
	if len(s.Spec.Selector) > 0 {
		pods, err := sdk.List[*corev1.Pod](ctx, client, sdk.ListOptions{Namespace: s.Namespace, LabelSelector: labels.Set(s.Spec.Selector).String()})
		if err != nil {
			return f, err
		}
		f.Pods = pods.Items
		if len(f.Pods) == 0 {
			f.Empty = GatherEmptySelector(ctx, client, s)
		}
	}
	f.gatherHints(ctx, client)
	nodes, err := sdk.List[*corev1.Node](ctx, client, sdk.ListOptions{})
	if apierrors.IsForbidden(err) {
		f.chooseByPods()
		return f, nil
	}
	if err != nil {
		return f, err
	}
	f.Nodes = nodes.Items
	if err := f.choose(); err != nil {
		return f, err
	}
	f.Seen, f.Unseen = f.inspect(ctx, client, f.Node)
	f.Backend = f.failingBackend()
	if f.Backend != "" {
		f.BackendSeen, _ = f.inspect(ctx, client, f.Backend) // Without it, the verdict follows from Seen.
	}
	return f, nil
}

// gatherHints reads optional information, and skips what the user may not read.
func (f *Facts) gatherHints(ctx context.Context, client *sdk.Client) {
	s := f.Service
	if policies, err := sdk.List[*networkingv1.NetworkPolicy](ctx, client, sdk.ListOptions{Namespace: s.Namespace}); err == nil {
		f.Policies = policies.Items
	}
	if !lbpool.FromPool(&s.Status) {
		return
	}
	own := sdk.ListOptions{Namespace: s.Namespace, FieldSelector: "involvedObject.uid=" + string(s.UID)}
	if events, err := sdk.List[*corev1.Event](ctx, client, own); err == nil {
		f.Events = events.Items
	}
}

// choose selects a ready node if none was named.
func (f *Facts) choose() error {
	if f.Node != "" && f.node(f.Node) == nil {
		return fmt.Errorf("there is no node %q: list the nodes with `kubectl get nodes`", f.Node)
	}
	if owner := f.node(lbpool.Owner(&f.Service.Status)); f.Node == "" && owner != nil && nodestate.Ready(owner) {
		f.Node = owner.Name // where external clients arrive
	}
	for _, n := range f.Nodes {
		if f.Node == "" && nodestate.Ready(n) {
			f.Node = n.Name
		}
	}
	if f.Node == "" {
		return errors.New("no node is ready: `muster status` shows why")
	}
	return nil
}

// chooseByPods selects the node of a ready pod, for a user who may neither list nor query nodes.
func (f *Facts) chooseByPods() {
	f.Unseen = adminOnly
	if i := slices.IndexFunc(f.Pods, podstate.Ready); i >= 0 {
		f.Node = f.Pods[i].Spec.NodeName
	}
}

// inspect queries the node through a server, because the user may be unable to reach the node directly.
func (f *Facts) inspect(ctx context.Context, client *sdk.Client, node string) (seen *agentv1.InspectServiceResponse, unseen string) {
	response, err := clusterv1.NewClusterServiceClient(client.Conn()).InspectService(ctx, &clusterv1.InspectServiceRequest{
		Node: node, Service: &agentv1.InspectServiceRequest{Namespace: f.Service.Namespace, Name: f.Service.Name},
	})
	switch status.Code(err) {
	case codes.OK:
		return response.GetService(), ""
	case codes.PermissionDenied:
		return nil, adminOnly
	}
	return nil, status.Convert(err).Message()
}
