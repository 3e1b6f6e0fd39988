package proxy

import (
	"net/netip"
	"slices"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
)

// Options describes the node. Options and the rules computed from them cover one address family, that of
// ServiceCIDR.
type Options struct {
	NodeName      string
	Zone          string // of the node, "" for none
	NodeAddresses []netip.Addr
	ClusterCIDR   netip.Prefix
	ServiceCIDR   netip.Prefix
	// NodeIPs are the addresses in the node's status, of either family. Its interfaces may also have load
	// balancer addresses.
	NodeIPs []netip.Addr
	// ExternalIP, if valid, is a public address that a router translates to the node's address.
	ExternalIP netip.Addr
	// Further holds the additional Service CIDRs, of either family.
	Further []netip.Prefix
	// SelfServed are cluster IPs that the node serves itself, such as the cluster DNS address. They get no
	// rules.
	SelfServed []netip.Addr
	// OtherNodes holds the addresses of the other nodes, which serve those addresses themselves.
	OtherNodes map[netip.Addr]bool
	// Programs is where host processes listen, as returned by Programs.Listening.
	Programs map[Frontend]bool
	// HasClientTunnel is true if the pod network can forward a connection to another node with its client's address.
	HasClientTunnel bool
}

// has reports whether an address is of the options' family.
func (o *Options) has(a netip.Addr) bool { return a.IsValid() && a.Is6() == o.ServiceCIDR.Addr().Is6() }

// clusterIP returns the Service's cluster IP of the options' family, or the zero Addr.
func (o *Options) clusterIP(s *corev1.Service) netip.Addr {
	if a, err := netip.ParseAddr(s.Spec.ClusterIP); err == nil && o.has(a) {
		return a
	}
	for _, text := range s.Spec.ClusterIPs {
		if a, err := netip.ParseAddr(text); err == nil && o.has(a) {
			return a
		}
	}
	return netip.Addr{}
}

// serves reports whether the node has rules for a Service. It has none if the Service is headless or lacks
// the family.
func (o *Options) serves(s *corev1.Service) bool {
	if first, err := netip.ParseAddr(s.Spec.ClusterIP); err == nil && slices.Contains(o.SelfServed, first) {
		return false
	}
	return !IsForOtherProxy(s) && s.Spec.Type != corev1.ServiceTypeExternalName && o.clusterIP(s).IsValid()
}

// uses reports whether the node's rules use the endpoints of a slice.
func (o *Options) uses(s *discoveryv1.EndpointSlice) bool {
	family := discoveryv1.AddressTypeIPv4
	if o.ServiceCIDR.Addr().Is6() {
		family = discoveryv1.AddressTypeIPv6
	}
	return s.AddressType == family && !IsHeadless(s)
}

// proxyName is the label that leaves a Service to another proxy.
const proxyName = "service.kubernetes.io/service-proxy-name"

// IsForOtherProxy reports whether a Service is handled by another proxy.
func IsForOtherProxy(s *corev1.Service) bool {
	_, ok := s.Labels[proxyName]
	return ok
}

// IsHeadless reports whether a slice belongs to a headless Service, and so is only for DNS.
func IsHeadless(s *discoveryv1.EndpointSlice) bool {
	_, ok := s.Labels[corev1.IsHeadlessService]
	return ok
}
