package proxy_test

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/lbpool"
)

// balanced is a service at port 80 with these addresses, which have the ports given.
func balanced(ports []corev1.PortStatus, addresses ...string) *corev1.Service {
	return service(func(s *corev1.Service) {
		s.Spec.Type = corev1.ServiceTypeLoadBalancer
		for _, a := range addresses {
			s.Status.LoadBalancer.Ingress = append(s.Status.LoadBalancer.Ingress, corev1.LoadBalancerIngress{IP: a, Ports: ports})
		}
	})
}

// TestLoadBalancerAddresses are looked at by the node 192.0.2.1, beside 192.0.2.2.
func TestLoadBalancerAddresses(t *testing.T) {
	http, refused := corev1.PortStatus{Port: 80, Protocol: corev1.ProtocolTCP}, corev1.PortStatus{Port: 80, Protocol: corev1.ProtocolTCP, Error: new("muster.io/PortInUse")}
	for _, tc := range []struct {
		name    string
		service *corev1.Service
		want    []string
	}{
		{"its own and no other node's", balanced([]corev1.PortStatus{http}, "192.0.2.1", "192.0.2.2"), []string{"192.0.2.1"}},
		{"a port that was not given", balanced([]corev1.PortStatus{refused}, "192.0.2.1"), nil},
		{"ports of before a change", balanced([]corev1.PortStatus{{Port: 81}}, "192.0.2.1"), nil},
		{"a node that was deleted", balanced([]corev1.PortStatus{http}, "192.0.2.3"), nil},
		{"another balancer's address", balanced(nil, "203.0.113.9", "192.0.2.2"), []string{"203.0.113.9"}},
		{"one that is a proxy", func() *corev1.Service {
			s := balanced(nil, "203.0.113.9")
			s.Status.LoadBalancer.Ingress[0].IPMode = new(corev1.LoadBalancerIPModeProxy)
			return s
		}(), nil},
		{"addresses that nobody balances", balanced(nil, "127.0.0.1", "0.0.0.0", "224.0.0.1", "10.96.0.1", "10.244.1.2", "2001:db8::1", ""), nil},
		{"the node's own port", func() *corev1.Service {
			s := balanced(nil, "192.0.2.1", "203.0.113.9")
			s.Spec.Ports[0].Port = 6443
			return s
		}(), []string{"203.0.113.9"}},
		{"another type", func() *corev1.Service {
			s := balanced(nil, "203.0.113.9")
			s.Spec.Type = corev1.ServiceTypeNodePort
			return s
		}(), nil},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got := external(tc.service)
			if len(got) != 1 || !slices.Equal(got[0], addresses(tc.want...)) {
				t.Errorf("answers at %v, want %v", got, tc.want)
			}
		})
	}
	second := balanced(nil, "203.0.113.9")
	second.Name = "zzz"
	if got := external(second, balanced(nil, "203.0.113.9")); len(got[0]) != 1 || len(got[1]) != 0 {
		t.Errorf("of two services with one address and port, %v answer", got)
	}
}

// kube-vip lists ports, as Muster's balancer does for nodes' addresses, and puts its address on a
// node's device: here 203.0.113.9.
func TestAddressesOfAnotherBalancerWithPorts(t *testing.T) {
	node := proxy.Options{
		NodeAddresses: addresses("203.0.113.1", "203.0.113.9"), NodeIPs: addresses("203.0.113.1"),
		OtherNodes: map[netip.Addr]bool{netip.MustParseAddr("203.0.113.2"): true},
		Programs:   map[proxy.Frontend]bool{{Protocol: proxy.TCP, Address: netip.AddrPortFrom(netip.Addr{}, 80)}: true},
	}
	for _, tc := range []struct {
		author, address string
		port            int32
		served          bool
	}{
		{"kube-vip", "203.0.113.8", 80, true},
		{"kube-vip", "203.0.113.9", 80, true},
		{"kube-vip", "203.0.113.9", 22, true},
		{"kube-vip", "203.0.113.1", 22, false},
		{"kube-vip", "203.0.113.2", 80, false},
		{lbpool.Manager, "203.0.113.8", 80, false},
		{lbpool.Manager, "203.0.113.1", 80, false},
	} {
		s := balanced([]corev1.PortStatus{{Port: tc.port}}, tc.address)
		s.Spec.Ports[0].Port = tc.port
		s.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: tc.author, FieldsV1: metav1.NewFieldsV1(`{"f:status":{"f:loadBalancer":{"f:ingress":{}}}}`)}}
		if served := len(proxy.Compute([]*corev1.Service{s}, nil, node).Services[0].External) > 0; served != tc.served {
			t.Errorf("%s:%d of %s is served: %t", tc.address, tc.port, tc.author, served)
		}
	}
}

// TestExternalIPs are looked at by the node 192.0.2.1, beside 192.0.2.2.
func TestExternalIPs(t *testing.T) {
	named := func(port int32, addresses ...string) *corev1.Service {
		return service(func(s *corev1.Service) { s.Spec.ExternalIPs, s.Spec.Ports[0].Port = addresses, port })
	}
	for _, tc := range []struct {
		name    string
		service *corev1.Service
		want    []string
	}{
		{"routed and its own", named(80, "203.0.113.9", "192.0.2.1", "203.0.113.9"), []string{"192.0.2.1", "203.0.113.9"}},
		{"another node's, which answers there", named(80, "192.0.2.2"), nil},
		{"the cluster's", named(80, "10.96.0.1", "10.244.1.2", "2001:db8::1"), nil},
		{"the node's own port", named(6443, "203.0.113.9", "192.0.2.1"), []string{"203.0.113.9"}},
	} {
		if got := external(tc.service); len(got) != 1 || !slices.Equal(got[0], addresses(tc.want...)) {
			t.Errorf("%s: answers at %v, want %v", tc.name, got, tc.want)
		}
	}
	thief := named(80, "203.0.113.9")
	thief.Name = "a"
	if got := external(thief, balanced(nil, "203.0.113.9")); len(got[0]) != 0 || len(got[1]) != 1 {
		t.Errorf("%v answer at an address that a load balancer gave to the second", got)
	}
}

// TestSources are looked at by the node 192.0.2.1.
func TestSources(t *testing.T) {
	from := func(ranges ...string) *corev1.Service {
		s := balanced(nil, "203.0.113.9")
		s.Spec.LoadBalancerSourceRanges = ranges
		return s
	}
	annotated := func(s *corev1.Service) *corev1.Service {
		s.Annotations = map[string]string{corev1.AnnotationLoadBalancerSourceRangesKey: "172.16.0.0/12, 10.0.0.0/8"}
		return s
	}
	for _, tc := range []struct {
		name    string
		service *corev1.Service
		want    string
	}{
		{"everybody", from(), ""},
		{"some", from(" 198.51.100.7/24", "10.0.0.0/8", "10.0.0.0/8"), "203.0.113.9:80 [10.0.0.0/8 198.51.100.0/24]"},
		{"the node among them, which calls from the address itself", from("192.0.2.0/24"), "203.0.113.9:80 [192.0.2.0/24 203.0.113.9/32]"},
		{"all addresses of a family", from("10.0.0.0/8", "0.0.0.0/0"), ""},
		{"the annotation of cloud load balancers", annotated(from()), "203.0.113.9:80 [10.0.0.0/8 172.16.0.0/12]"},
		{"the field and the annotation", annotated(from("198.51.100.0/24")), "203.0.113.9:80 [198.51.100.0/24]"},
		{"some of the other family", from("2001:db8::/32"), ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			rules := proxy.Compute([]*corev1.Service{tc.service}, nil, proxy.Options{NodeAddresses: addresses("192.0.2.1")})
			got := ""
			for _, g := range rules.Guards {
				got += fmt.Sprint(g.Address, " ", g.Sources)
			}
			if got != tc.want {
				t.Errorf("guards %q, want %q", got, tc.want)
			}
		})
	}
	second := from("10.0.0.0/8")
	second.Name = "zzz"
	if got := proxy.Compute([]*corev1.Service{second, from()}, nil, proxy.Options{}).Guards; len(got) != 0 {
		t.Errorf("guards %v for a service whose address is another's", got)
	}
}

func addresses(list ...string) (out []netip.Addr) {
	for _, a := range list {
		out = append(out, netip.MustParseAddr(a))
	}
	return out
}

func external(services ...*corev1.Service) (out [][]netip.Addr) {
	for _, s := range proxy.Compute(services, nil, proxy.Options{
		NodeName: "a", NodeAddresses: addresses("192.0.2.1"), OtherNodes: map[netip.Addr]bool{netip.MustParseAddr("192.0.2.2"): true},
		ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
	}).Services {
		out = append(out, s.External)
	}
	return out
}

// With the policy Local a port has rules for clients outside and for those inside. Both lose an
// address that is another Service's, and keep the rest.
func TestLocalServiceLosesAnAddress(t *testing.T) {
	first := balanced(nil, "203.0.113.8")
	first.Name = "a"
	local := service(func(s *corev1.Service) {
		s.Spec.ExternalIPs, s.Spec.ExternalTrafficPolicy = []string{"203.0.113.8", "203.0.113.9"}, corev1.ServiceExternalTrafficPolicyLocal
	})
	got := proxy.Compute([]*corev1.Service{first, local}, []*discoveryv1.EndpointSlice{slice(ready("10.244.1.2", "a"))}, proxy.Options{NodeName: "a"}).Services
	for _, s := range got[1:3] {
		if !slices.Equal(s.External, addresses("203.0.113.9")) {
			t.Errorf("inside %t: answers at %v", s.Inside, s.External)
		}
	}
}

// A program keeps its port at the addresses where it listens; "" is all of both families.
func TestProgramsKeepTheirPorts(t *testing.T) {
	for _, tc := range []struct {
		listens, node string
		keeps         bool
	}{
		{"", "192.0.2.1", true}, {"0.0.0.0", "192.0.2.1", true}, {"192.0.2.1", "192.0.2.1", true},
		{"127.0.0.1", "192.0.2.1", false}, {"::", "192.0.2.1", false},
		{"", "2001:db8::1", true}, {"::", "2001:db8::1", true}, {"2001:db8::1", "2001:db8::1", true}, {"0.0.0.0", "2001:db8::1", false},
	} {
		at, _ := netip.ParseAddr(tc.listens)
		node := proxy.Options{NodeAddresses: addresses(tc.node), Programs: map[proxy.Frontend]bool{{Protocol: proxy.TCP, Address: netip.AddrPortFrom(at, 80)}: true}}
		if node.NodeAddresses[0].Is6() {
			node.ServiceCIDR = netip.MustParsePrefix("fd00:10:96::/112")
		}
		list := []*corev1.Service{balanced([]corev1.PortStatus{{Port: 80}}, tc.node)}
		list[0].Spec.ClusterIPs = []string{"10.96.7.7", "fd00:10:96::7"}
		if served := len(proxy.Compute(list, nil, node).Services[0].External) > 0; served == tc.keeps || (len(proxy.LeftToPrograms(list, node)) > 0) != tc.keeps {
			t.Errorf("%+v: the load balancer is served: %t", tc, served)
		}
		list[0].Labels = map[string]string{"service.kubernetes.io/service-proxy-name": "other"}
		if len(proxy.LeftToPrograms(list, node)) > 0 {
			t.Errorf("%+v: a Service of another proxy is said to lose its port", tc)
		}
	}
}

func TestExternalIPIsServedAtTheNodesAddress(t *testing.T) {
	node := proxy.Options{
		NodeAddresses: addresses("172.31.0.5"), NodeIPs: addresses("172.31.0.5"), ExternalIP: netip.MustParseAddr("203.0.113.5"),
		ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
	}
	for port, want := range map[int32][]netip.Addr{80: addresses("172.31.0.5", "203.0.113.5"), 22: nil} {
		s := balanced([]corev1.PortStatus{{Port: port}}, "203.0.113.5", "203.0.113.6")
		s.Spec.Ports[0].Port = port
		if got := proxy.Compute([]*corev1.Service{s}, nil, node).Services[0].External; !slices.Equal(got, want) {
			t.Errorf("port %d is served at %v, want %v", port, got, want)
		}
	}
}
