package service

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/dockercompat"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
)

// Explain evaluates the facts.
func Explain(f Facts) Explanation {
	s := f.Service
	e := Explanation{
		Namespace: s.Namespace, Name: s.Name, Type: string(cmp.Or(s.Spec.Type, corev1.ServiceTypeClusterIP)), Node: f.Node,
		Proxy: f.Seen.GetProxyMode(), Affinity: affinity(s), LoadBalancer: loadBalancer(s), Ports: []Port{}, Endpoints: []Endpoint{},
		DNS: DNS{Name: f.Seen.GetDnsName(), Answers: f.Seen.GetDnsAnswers(), Error: f.Seen.GetDnsError()},
	}
	e.SourceRanges, e.Policies = sourceRanges(s), f.policiesFor(f.Pods...)
	if headless(s) && e.Type != string(corev1.ServiceTypeExternalName) {
		e.Type += ", headless"
	}
	if allPorts(s) {
		e.Type += ", all ports"
	}
	for i := range s.Spec.Ports {
		p := &s.Spec.Ports[i]
		e.Ports = append(e.Ports, f.port(p))
		e.Endpoints = append(e.Endpoints, f.endpoints(p)...)
	}
	if len(s.Spec.Ports) == 0 && headless(s) {
		e.Endpoints = append(e.Endpoints, f.endpoints(nil)...)
	}
	e.Works, e.Verdict = f.evaluate(&e)
	if e.Works {
		e.Untested = f.untested(&e)
	}
	return e
}

func headless(s *corev1.Service) bool {
	_, err := netip.ParseAddr(s.Spec.ClusterIP)
	return err != nil
}

func allPorts(s *corev1.Service) bool {
	return dockercompat.Enabled(s.Annotations, dockercompat.AllPorts) && !headless(s)
}

func affinity(s *corev1.Service) string {
	if s.Spec.SessionAffinity != corev1.ServiceAffinityClientIP {
		return ""
	}
	seconds := corev1.DefaultClientIPServiceAffinitySeconds
	if c := s.Spec.SessionAffinityConfig; c != nil && c.ClientIP != nil {
		seconds = ptr.Deref(c.ClientIP.TimeoutSeconds, seconds)
	}
	return fmt.Sprintf("a client stays with its endpoint until it has opened no connection for %s", time.Duration(seconds)*time.Second)
}

// port lists the addresses of a port, and where the node's kernel forwards them.
func (f *Facts) port(p *corev1.ServicePort) Port {
	out := Port{Name: p.Name, Protocol: string(cmp.Or(p.Protocol, corev1.ProtocolTCP)), Target: p.TargetPort.String(), Addresses: []Address{}}
	if out.Target == "0" {
		out.Target = strconv.Itoa(int(p.Port))
	}
	if !headless(f.Service) {
		for _, ip := range clusterIPs(f.Service) {
			out.Addresses = append(out.Addresses, f.address(out.Protocol, ip, p.Port, false))
		}
	}
	for _, ip := range slices.Concat(f.Service.Spec.ExternalIPs, ingressIPs(f.Service)) {
		if f.route(out.Protocol, ip, p.Port, false) != nil { // other nodes serve these addresses themselves
			out.Addresses = append(out.Addresses, f.address(out.Protocol, ip, p.Port, false))
		}
	}
	if p.NodePort == 0 {
		return out
	}
	hosts := []string{f.nodeAddress(f.Node)}
	for _, r := range f.Seen.GetRoutes() { // only the node knows the IPv6 addresses of its node ports
		if host, _, _ := net.SplitHostPort(r.GetAddress()); r.GetNodePort() && isIPv6(host) && !slices.Contains(hosts, host) {
			hosts = append(hosts, host)
		}
	}
	for _, host := range hosts {
		if isIPv6(host) || slices.ContainsFunc(clusterIPs(f.Service), func(ip string) bool { return !isIPv6(ip) }) {
			out.Addresses = append(out.Addresses, f.address(out.Protocol, host, p.NodePort, true))
		}
	}
	return out
}

// clusterIPs returns the Service's cluster IPs, one for each IP family.
func clusterIPs(s *corev1.Service) []string {
	if len(s.Spec.ClusterIPs) > 0 {
		return s.Spec.ClusterIPs
	}
	return []string{s.Spec.ClusterIP}
}

func isIPv6(host string) bool {
	a, err := netip.ParseAddr(host)
	return err == nil && a.Is6()
}

func (f *Facts) address(protocol, host string, port int32, nodePort bool) Address {
	a := Address{Address: net.JoinHostPort(host, strconv.Itoa(int(port))), NodePort: nodePort}
	if r := f.route(protocol, host, port, nodePort); r != nil {
		a.Leads = []string{}
		for _, e := range r.GetEndpoints() {
			a.Leads = append(a.Leads, e.GetAddress())
		}
	}
	return a
}

// route returns the node's rule for an address, or nil.
func (f *Facts) route(protocol, host string, port int32, nodePort bool) *agentv1.ServiceRoute {
	for _, r := range f.Seen.GetRoutes() {
		if at, number, err := net.SplitHostPort(r.GetAddress()); err == nil && (at == host || (nodePort && isIPv6(at) == isIPv6(host))) &&
			r.GetProtocol() == protocol && r.GetNodePort() == nodePort && number == strconv.Itoa(int(port)) {
			return r
		}
	}
	return nil
}

func (f *Facts) node(name string) *corev1.Node {
	for _, n := range f.Nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

func (f *Facts) nodeAddress(name string) string {
	if n := f.node(name); n != nil {
		for _, a := range n.Status.Addresses {
			if a.Type == corev1.NodeInternalIP {
				return a.Address
			}
		}
	}
	return name
}

// wanted returns the endpoints that the node should forward to: for the cluster IP, and for the node port and
// external addresses.
func (f *Facts) wanted(p *corev1.ServicePort) (inside, outside []netip.AddrPort) {
	one := f.Service.DeepCopy()
	one.Spec.Ports = []corev1.ServicePort{*p}
	apart := false
	// The CIDR only selects the IP family of the rules.
	for _, family := range []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()} {
		for _, s := range proxy.Compute([]*corev1.Service{one}, f.Slices, f.options(family)).Services {
			if s.Inside {
				continue // only external clients matter here
			}
			if s.ClusterIP.IsValid() {
				inside = append(inside, s.Endpoints...)
			}
			if s.NodePort != 0 || len(s.External) > 0 {
				outside, apart = append(outside, s.Endpoints...), true
			}
		}
	}
	if !apart {
		outside = inside
	}
	return inside, outside
}

// options returns the configuration of the node's service proxy.
func (f *Facts) options(family netip.Addr) proxy.Options {
	out := proxy.Options{NodeName: f.Node, ServiceCIDR: netip.PrefixFrom(family, family.BitLen()), OtherNodes: map[netip.Addr]bool{}}
	for _, n := range f.Nodes {
		if n.Name == f.Node {
			out.Zone = n.Labels[corev1.LabelTopologyZone]
		}
		for _, a := range n.Status.Addresses {
			switch addr, err := netip.ParseAddr(a.Address); {
			case err != nil:
			case n.Name == f.Node:
				out.NodeAddresses, out.NodeIPs = append(out.NodeAddresses, addr), append(out.NodeIPs, addr)
			default:
				out.OtherNodes[addr] = true
			}
		}
	}
	return out
}

// endpoints lists the endpoints of a port, those in use first. A nil port stands for a Service without ports.
func (f *Facts) endpoints(p *corev1.ServicePort) []Endpoint {
	var inside, outside []netip.AddrPort
	var out []Endpoint
	name := ""
	if p != nil {
		inside, outside = f.wanted(p)
		name = p.Name
	}
	seen := map[string]bool{} // pods that are in the slices
	for _, slice := range f.Slices {
		number := numberOf(slice, p)
		if number == 0 && p != nil {
			continue
		}
		for i := range slice.Endpoints {
			e := &slice.Endpoints[i]
			entry := Endpoint{Port: name, Node: ptr.Deref(e.NodeName, "")}
			if e.TargetRef != nil && e.TargetRef.Kind == "Pod" {
				entry.Pod = e.TargetRef.Name
				seen[entry.Pod] = true
			}
			for _, address := range e.Addresses {
				addr, err := netip.ParseAddr(address)
				if err != nil {
					continue
				}
				target := netip.AddrPortFrom(addr, number)
				entry.Address = target.String()
				if number == 0 {
					entry.Address = address
				}
				out = append(out, f.withUse(entry, e, slices.Contains(inside, target), slices.Contains(outside, target), p))
			}
		}
	}
	for _, pod := range f.Pods {
		if !seen[pod.Name] {
			out = append(out, Endpoint{Port: name, Pod: pod.Name, Node: pod.Spec.NodeName, Address: pod.Status.PodIP, Why: f.absent(pod, p)})
		}
	}
	slices.SortStableFunc(out, func(a, b Endpoint) int {
		if a.Used != b.Used {
			return map[bool]int{true: -1, false: 1}[a.Used]
		}
		return cmp.Or(cmp.Compare(a.Pod, b.Pod), cmp.Compare(a.Address, b.Address))
	})
	return out
}

// numberOf returns the slice's port number for a Service port, or 0 if the slice has no port with that name.
func numberOf(slice *discoveryv1.EndpointSlice, p *corev1.ServicePort) uint16 {
	for _, have := range slice.Ports {
		if p != nil && ptr.Deref(have.Name, "") == p.Name && have.Port != nil &&
			ptr.Deref(have.Protocol, corev1.ProtocolTCP) == cmp.Or(p.Protocol, corev1.ProtocolTCP) {
			return uint16(*have.Port)
		}
	}
	return 0
}
