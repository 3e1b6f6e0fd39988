// Package proxy is the service proxy, Muster's equivalent of kube-proxy. It computes the desired rules as
// plain data from Services and EndpointSlices, and an Applier (nftables or ipvs) writes them to the kernel.
// Both appliers pass the same conformance suite.
package proxy

import (
	"context"
	"net/netip"
	"reflect"
	"slices"
	"time"
)

// The nftables tables. The appliers of both modes create Table, and the others when they need them.
const (
	Table          = "muster-proxy"
	InClusterTable = "muster-inside"
	HostPortsTable = "muster-hostports"
)

// Protocol is the protocol of a Service port.
type Protocol string

// The protocols that services may use.
const (
	TCP Protocol = "TCP"
	UDP Protocol = "UDP"
	// AnyProtocol stands for all protocols and ports of a cluster IP that no other Inside service has. Such a service is
	// Inside, and keeps a packet's port: Port and the ports of its endpoints are 0.
	AnyProtocol Protocol = "*"
)

// Rules is the desired state of the kernel. It is sorted, so that equivalent rules are equal values. The
// agent's checkpoint holds it as JSON.
type Rules struct {
	Services []Service
	// NodeAddresses are the addresses on which node ports are served.
	NodeAddresses []netip.Addr
	// ClusterCIDR is the cluster's pod CIDR. Traffic from elsewhere to a Service is masqueraded.
	ClusterCIDR netip.Prefix
	// ServiceCIDR is the default Service CIDR. A route to it makes clients on the node work.
	ServiceCIDR netip.Prefix
	// Further holds the CIDRs of the other ServiceCIDR objects.
	Further []netip.Prefix
	// Guards restrict the clients of load balancer addresses.
	Guards []Guard
	// Sources are sorted by the pod's address.
	Sources []SourceAddress `json:",omitzero"`
}

// ServiceRanges returns all Service CIDRs.
func (r Rules) ServiceRanges() []netip.Prefix {
	return append([]netip.Prefix{r.ServiceCIDR}, r.Further...)
}

// Service is one port of a Kubernetes Service. A port results in up to three of them if traffic policies give
// its clients different endpoints.
type Service struct {
	Name      string // namespace/service:port, for messages
	Protocol  Protocol
	ClusterIP netip.Addr // the zero Addr for none
	Port      uint16
	NodePort  uint16 `json:",omitzero"` // 0 for none
	// External holds the load balancer addresses and externalIPs, which are also served on Port. Some may be
	// the node's own addresses.
	External []netip.Addr `json:",omitzero"`
	// Affinity is how long a client stays with an endpoint; 0 for no affinity.
	Affinity  time.Duration    `json:",omitzero"`
	Endpoints []netip.AddrPort // ready endpoints, sorted; if empty, connections are rejected
	// Draining endpoints keep their UDP flows but get no new ones, because they are terminating or others are
	// closer. TCP connections are always kept.
	Draining []netip.AddrPort `json:",omitzero"`
	// Remote is true if all endpoints are known to be on other nodes, so that no hairpin rules are needed.
	Remote bool `json:",omitzero"`
	// PreserveSource keeps the client's address on the node port and the external
	// addresses (externalTrafficPolicy Local: the endpoints are all on this node).
	PreserveSource bool `json:",omitzero"`
	// Silent drops packets instead of rejecting them while there are no endpoints, because other nodes have
	// some.
	Silent bool `json:",omitzero"`
	// Inside restricts the service to in-cluster clients: pods and the node itself. It takes precedence over
	// the general service with the same addresses.
	Inside bool `json:",omitzero"`
}

// Equal reports whether both rules result in the same kernel rules.
func (r Rules) Equal(o Rules) bool {
	if !slices.Equal(r.Sources, o.Sources) {
		return false
	}
	services, others := r.Services, o.Services
	r.Services, o.Services, r.Sources, o.Sources = nil, nil, nil, nil
	return slices.EqualFunc(services, others, func(a, b Service) bool { return a.Equal(&b) }) && reflect.DeepEqual(r, o)
}

// Split separates the services for in-cluster clients, and the source addresses, from the other rules.
func (r Rules) Split() (others, inside Rules) {
	others, inside = r, r
	inside.Services, inside.Guards, others.Sources = nil, nil, nil
	if !slices.ContainsFunc(r.Services, func(s Service) bool { return s.Inside }) {
		return others, inside
	}
	others.Services = nil
	for i := range r.Services {
		if s := &r.Services[i]; s.Inside {
			inside.Services = append(inside.Services, *s)
		} else {
			others.Services = append(others.Services, *s)
		}
	}
	return others, inside
}

// Applier writes rules to the kernel. It owns its table (or its virtual servers) and changes
// nothing else. Calls of Sync and Cleanup never overlap. Endpoints is safe for concurrent use.
type Applier interface {
	// Sync applies rules atomically: a connection sees the old or the new rules, never none. It also repairs
	// changes by other programs.
	Sync(ctx context.Context, rules Rules) error
	// Cleanup removes everything that Sync created, in this or an earlier process.
	Cleanup(ctx context.Context) error
	// Endpoints reads from the kernel where new connections to each frontend are forwarded. A frontend
	// without endpoints rejects connections, or has no rule.
	Endpoints(fronts []Frontend) (map[Frontend][]netip.AddrPort, error)
	// Mode is "nftables" or "ipvs".
	Mode() string
}
