package proxy_test

import (
	"fmt"
	"net/netip"
	"reflect"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/network/proxy"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

func service(change func(*corev1.Service)) *corev1.Service {
	s := &corev1.Service{
		Namespace: "default", Name: "whoami",
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeClusterIP, ClusterIP: "10.96.7.7", Ports: []corev1.ServicePort{
			{Name: "http", Protocol: corev1.ProtocolTCP, Port: 80, TargetPort: intstr.FromString("web")},
		}},
	}
	if change != nil {
		change(s)
	}
	return s
}

type endpoint struct {
	ip, node                    string
	ready, serving, terminating bool
}

func slice(endpoints ...endpoint) *discoveryv1.EndpointSlice {
	s := &discoveryv1.EndpointSlice{
		Namespace: "default", Name: "whoami-1", Labels: map[string]string{discoveryv1.LabelServiceName: "whoami"},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Name: new("http"), Protocol: new(corev1.ProtocolTCP), Port: new(int32(8000))}},
	}
	for _, e := range endpoints {
		s.Endpoints = append(s.Endpoints, discoveryv1.Endpoint{Addresses: []string{e.ip}, NodeName: new(e.node),
			Conditions: discoveryv1.EndpointConditions{Ready: new(e.ready), Serving: new(e.serving), Terminating: new(e.terminating)}})
	}
	return s
}

func ready(ip, node string) endpoint { return endpoint{ip, node, true, true, false} }

func targets(addrs ...string) []netip.AddrPort {
	var out []netip.AddrPort
	for _, a := range addrs {
		out = append(out, netip.MustParseAddrPort(a))
	}
	return out
}

// A service and its load balancer are of one family; so are the ranges that the rules are about.
func TestAdditionalServiceCIDRs(t *testing.T) {
	options := proxy.Options{ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
		Further: []netip.Prefix{netip.MustParsePrefix("203.0.113.0/24"), netip.MustParsePrefix("2001:db8::/64")}}
	balanced := service(func(s *corev1.Service) {
		s.Spec.Type, s.Spec.ClusterIP = corev1.ServiceTypeLoadBalancer, "203.0.113.7"
		s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.8"}, {IP: "198.51.100.1"}}
	})
	rules := proxy.Compute([]*corev1.Service{balanced}, nil, options)
	if !reflect.DeepEqual(rules.Further, options.Further[:1]) {
		t.Errorf("ranges %v", rules.Further)
	}
	if s := rules.Services[0]; s.ClusterIP.String() != "203.0.113.7" || len(s.External) != 1 || s.External[0].String() != "198.51.100.1" {
		t.Errorf("services: %+v", rules.Services)
	}
}

func TestCompute(t *testing.T) {
	plain := proxy.Service{Name: "default/whoami:http", Protocol: proxy.TCP, ClusterIP: netip.MustParseAddr("10.96.7.7"), Port: 80}
	with := func(change func(*proxy.Service)) proxy.Service {
		s := plain
		change(&s)
		return s
	}
	named := slice(ready("10.244.1.2", "a"))
	named.Labels[corev1.IsHeadlessService] = ""
	for _, test := range []struct {
		name    string
		service *corev1.Service
		slices  []*discoveryv1.EndpointSlice
		want    []proxy.Service
	}{
		{"no slices", service(nil), nil, []proxy.Service{plain}},
		{"ready endpoints of all slices, sorted, each once", service(nil),
			[]*discoveryv1.EndpointSlice{slice(ready("10.244.2.2", "b"), ready("10.244.1.2", "a")), slice(ready("10.244.1.2", "a"))},
			[]proxy.Service{with(func(s *proxy.Service) { s.Endpoints = targets("10.244.1.2:8000", "10.244.2.2:8000") })}},
		{"terminating ones are left out", service(nil),
			[]*discoveryv1.EndpointSlice{slice(ready("10.244.1.2", "a"), endpoint{"10.244.1.3", "a", false, true, true}, endpoint{"10.244.1.4", "a", false, false, true}, endpoint{"10.244.1.5", "a", false, false, false})},
			[]proxy.Service{with(func(s *proxy.Service) { s.Endpoints = targets("10.244.1.2:8000") })}},
		{"terminating but serving ones stand in when none is ready", service(nil),
			[]*discoveryv1.EndpointSlice{slice(endpoint{"10.244.1.3", "a", false, true, true}, endpoint{"10.244.1.4", "a", false, false, true})},
			[]proxy.Service{with(func(s *proxy.Service) { s.Endpoints = targets("10.244.1.3:8000") })}},
		{"an endpoint that names no node may be on this one", service(nil),
			[]*discoveryv1.EndpointSlice{slice(ready("10.244.2.2", "b"), ready("10.244.1.2", ""))},
			[]proxy.Service{with(func(s *proxy.Service) { s.Endpoints = targets("10.244.1.2:8000", "10.244.2.2:8000") })}},
		{"node port", service(func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeNodePort; s.Spec.Ports[0].NodePort = 30080 }),
			[]*discoveryv1.EndpointSlice{slice(ready("10.244.2.2", "b"))},
			[]proxy.Service{with(func(s *proxy.Service) { s.NodePort, s.Remote, s.Endpoints = 30080, true, targets("10.244.2.2:8000") })}},
		{"node port with local traffic policy", service(func(s *corev1.Service) {
			s.Spec.Type, s.Spec.ExternalTrafficPolicy = corev1.ServiceTypeNodePort, corev1.ServiceExternalTrafficPolicyLocal
			s.Spec.Ports[0].NodePort = 30080
		}), []*discoveryv1.EndpointSlice{slice(ready("10.244.2.2", "b"), ready("10.244.1.2", "a"))},
			[]proxy.Service{
				{Name: "default/whoami:http", Protocol: proxy.TCP, NodePort: 30080, PreserveSource: true, Endpoints: targets("10.244.1.2:8000")},
				{Name: "default/whoami:http", Protocol: proxy.TCP, NodePort: 30080, Inside: true, Endpoints: targets("10.244.1.2:8000", "10.244.2.2:8000")},
				with(func(s *proxy.Service) { s.Endpoints = targets("10.244.1.2:8000", "10.244.2.2:8000") }),
			}},
		{"local traffic policies without a local endpoint", service(func(s *corev1.Service) {
			s.Spec.Type, s.Spec.ExternalTrafficPolicy = corev1.ServiceTypeNodePort, corev1.ServiceExternalTrafficPolicyLocal
			s.Spec.InternalTrafficPolicy, s.Spec.Ports[0].NodePort = new(corev1.ServiceInternalTrafficPolicyLocal), 30080
		}), []*discoveryv1.EndpointSlice{slice(ready("10.244.2.2", "b"), endpoint{"10.244.1.2", "a", false, false, true})},
			[]proxy.Service{
				{Name: "default/whoami:http", Protocol: proxy.TCP, NodePort: 30080, PreserveSource: true, Silent: true},
				{Name: "default/whoami:http", Protocol: proxy.TCP, NodePort: 30080, Inside: true, Endpoints: targets("10.244.2.2:8000")},
				with(func(s *proxy.Service) { s.Silent = true }),
			}},
		{"local traffic policy and terminating endpoints, each for itself", service(func(s *corev1.Service) {
			s.Spec.Type, s.Spec.ExternalTrafficPolicy = corev1.ServiceTypeNodePort, corev1.ServiceExternalTrafficPolicyLocal
			s.Spec.Ports[0].NodePort = 30080
		}), []*discoveryv1.EndpointSlice{slice(ready("10.244.2.2", "b"), endpoint{"10.244.1.2", "a", false, true, true})},
			[]proxy.Service{
				{Name: "default/whoami:http", Protocol: proxy.TCP, NodePort: 30080, PreserveSource: true, Endpoints: targets("10.244.1.2:8000")},
				{Name: "default/whoami:http", Protocol: proxy.TCP, NodePort: 30080, Inside: true, Endpoints: targets("10.244.2.2:8000")},
				with(func(s *proxy.Service) { s.Endpoints = targets("10.244.2.2:8000") }),
			}},
		{"local traffic policy without any endpoint", service(func(s *corev1.Service) {
			s.Spec.Type, s.Spec.ExternalTrafficPolicy = corev1.ServiceTypeNodePort, corev1.ServiceExternalTrafficPolicyLocal
			s.Spec.Ports[0].NodePort = 30080
		}), nil, []proxy.Service{{Name: "default/whoami:http", Protocol: proxy.TCP, NodePort: 30080, PreserveSource: true}, plain}},
		{"internal local traffic policy", service(func(s *corev1.Service) {
			s.Spec.InternalTrafficPolicy = new(corev1.ServiceInternalTrafficPolicyLocal)
		}), []*discoveryv1.EndpointSlice{slice(ready("10.244.2.2", "b"), ready("10.244.1.2", "a"))},
			[]proxy.Service{with(func(s *proxy.Service) { s.Endpoints = targets("10.244.1.2:8000") })}},
		{"affinity", service(func(s *corev1.Service) { s.Spec.SessionAffinity = corev1.ServiceAffinityClientIP }), nil,
			[]proxy.Service{with(func(s *proxy.Service) { s.Affinity = 3 * time.Hour })}},
		{"served by the node", service(func(s *corev1.Service) { s.Spec.ClusterIP = "10.96.0.10" }), nil, nil},
		{"headless", service(func(s *corev1.Service) { s.Spec.ClusterIP = corev1.ClusterIPNone }), nil, nil},
		{"for another proxy", service(func(s *corev1.Service) {
			s.Labels = map[string]string{"service.kubernetes.io/service-proxy-name": "other"}
		}), nil, nil},
		{"endpoints for DNS alone", service(nil), []*discoveryv1.EndpointSlice{named}, []proxy.Service{plain}},
		{"external name", service(func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeExternalName; s.Spec.ClusterIP = "" }), nil, nil},
		{"another port's slice", service(func(s *corev1.Service) { s.Spec.Ports[0].Name = "metrics" }),
			[]*discoveryv1.EndpointSlice{slice(ready("10.244.1.2", "a"))},
			[]proxy.Service{with(func(s *proxy.Service) { s.Name = "default/whoami:metrics" })}},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := proxy.Compute([]*corev1.Service{test.service}, test.slices, proxy.Options{NodeName: "a", SelfServed: []netip.Addr{netip.MustParseAddr("10.96.0.10")}}).Services
			if !reflect.DeepEqual(got, test.want) {
				t.Errorf("got  %+v\nwant %+v", got, test.want)
			}
		})
	}
}

// The rules of the second family are made of the same objects, and have nothing of the first.
func TestComputeForIPv6(t *testing.T) {
	both := service(func(s *corev1.Service) {
		s.Spec.Type, s.Spec.ClusterIPs, s.Spec.Ports[0].NodePort = corev1.ServiceTypeNodePort, []string{"10.96.7.7", "fd00:10:96::7"}, 30080
	})
	six := slice(ready("fd00:10:244::2", "a"))
	six.AddressType = discoveryv1.AddressTypeIPv6
	got := proxy.Compute([]*corev1.Service{both, service(nil)}, []*discoveryv1.EndpointSlice{slice(ready("10.244.1.2", "a")), six},
		proxy.Options{NodeName: "a", ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112")}).Services
	want := []proxy.Service{{Name: "default/whoami:http", Protocol: proxy.TCP, ClusterIP: netip.MustParseAddr("fd00:10:96::7"), Port: 80,
		NodePort: 30080, Endpoints: targets("[fd00:10:244::2]:8000")}}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

// A UDP client stays with an endpoint for as long as that serves, whatever leads others elsewhere.
func TestUDPFlowsStayWithServingEndpoints(t *testing.T) {
	near, far := ready("10.244.1.2", "a"), ready("10.244.2.2", "b")
	ending, gone := endpoint{"10.244.1.3", "a", false, true, true}, endpoint{"10.244.1.4", "a", false, false, true}
	local := func(s *corev1.Service) { s.Spec.InternalTrafficPolicy = new(corev1.ServiceInternalTrafficPolicyLocal) }
	for _, tc := range []struct {
		name                string
		policy              func(*corev1.Service)
		endpoints           []endpoint
		endpointsOf, drains []netip.AddrPort
	}{
		{"all are led to", func(*corev1.Service) {}, []endpoint{near, far}, targets("10.244.1.2:8000", "10.244.2.2:8000"), nil},
		{"one ends", func(*corev1.Service) {}, []endpoint{near, ending, gone}, targets("10.244.1.2:8000"), targets("10.244.1.3:8000")},
		{"one is on another node", local, []endpoint{near, far}, targets("10.244.1.2:8000"), targets("10.244.2.2:8000")},
		{"all are on others", local, []endpoint{far}, nil, targets("10.244.2.2:8000")},
	} {
		s, of := service(tc.policy), slice(tc.endpoints...)
		s.Spec.Ports[0].Protocol, of.Ports[0].Protocol = corev1.ProtocolUDP, new(corev1.ProtocolUDP)
		got := proxy.Compute([]*corev1.Service{s}, []*discoveryv1.EndpointSlice{of}, proxy.Options{NodeName: "a"}).Services[0]
		if !reflect.DeepEqual(got.Endpoints, tc.endpointsOf) || !reflect.DeepEqual(got.Draining, tc.drains) {
			t.Errorf("%s: leads to %v, and %v drain; want %v and %v", tc.name, got.Endpoints, got.Draining, tc.endpointsOf, tc.drains)
		}
	}
}

// TestTopologyHints is looked at by node a in zone x.
func TestTopologyHints(t *testing.T) {
	type hint struct{ zone, node string }
	for _, tc := range []struct {
		name  string
		hints []hint // of the endpoints 10.244.1.1, .2 and so on
		want  []string
	}{
		{"no hints", []hint{{}, {}}, []string{"10.244.1.1:8000", "10.244.1.2:8000"}},
		{"one in the zone", []hint{{zone: "x"}, {zone: "y"}}, []string{"10.244.1.1:8000"}},
		{"none in the zone", []hint{{zone: "z"}, {zone: "y"}}, []string{"10.244.1.1:8000", "10.244.1.2:8000"}},
		{"one without a hint", []hint{{zone: "x"}, {}}, []string{"10.244.1.1:8000", "10.244.1.2:8000"}},
		{"one on the node", []hint{{"x", "a"}, {"x", "b"}, {"y", "c"}}, []string{"10.244.1.1:8000"}},
		{"none on the node, but in the zone", []hint{{"x", "d"}, {"x", "b"}, {"y", "c"}}, []string{"10.244.1.1:8000", "10.244.1.2:8000"}},
		{"a hint for a node is missing", []hint{{"x", "a"}, {"x", ""}, {"y", "c"}}, []string{"10.244.1.1:8000", "10.244.1.2:8000"}},
	} {
		var all []endpoint
		for i := range tc.hints {
			all = append(all, ready(fmt.Sprintf("10.244.1.%d", i+1), "b"))
		}
		near := slice(append(all, endpoint{"10.244.1.9", "b", false, false, false})...) // whose hint nobody asks for
		for i, h := range tc.hints {
			near.Endpoints[i].Hints = &discoveryv1.EndpointHints{}
			if h.zone != "" {
				near.Endpoints[i].Hints.ForZones = []discoveryv1.ForZone{{Name: h.zone}}
			}
			if h.node != "" {
				near.Endpoints[i].Hints.ForNodes = []discoveryv1.ForNode{{Name: h.node}}
			}
		}
		got := proxy.Compute([]*corev1.Service{service(nil)}, []*discoveryv1.EndpointSlice{near}, proxy.Options{NodeName: "a", Zone: "x"}).Services[0].Endpoints
		if !reflect.DeepEqual(got, targets(tc.want...)) {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}
