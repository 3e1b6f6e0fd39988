package proxy_test

import (
	"net/netip"
	"reflect"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"

	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestAllPorts(t *testing.T) {
	s := service(func(s *corev1.Service) { s.Spec.Ports[0].NodePort = 30080 })
	leaving := endpoint{ip: "10.244.2.2", node: "b", serving: true, terminating: true}
	endpoints := []*discoveryv1.EndpointSlice{slice(ready("10.244.1.2", "a"), leaving, endpoint{ip: "10.244.3.2", node: "c"})}
	options := proxy.Options{NodeName: "a", ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12")}
	plain := proxy.Compute([]*corev1.Service{s}, endpoints, options)

	s.Annotations = map[string]string{dockercompat.AllPorts: "true"}
	others, inside := proxy.Compute([]*corev1.Service{s}, endpoints, options).Split()
	if !others.Equal(plain) {
		t.Errorf("the listed port has %+v, want %+v", others.Services, plain.Services)
	}
	ip := netip.MustParseAddr(s.Spec.ClusterIP)
	want := []proxy.Service{
		{Name: "default/whoami:*", Protocol: proxy.AnyProtocol, ClusterIP: ip, Inside: true,
			Endpoints: targets("10.244.1.2:0"), Draining: targets("10.244.2.2:0")},
		{Name: "default/whoami:http", Protocol: proxy.TCP, ClusterIP: ip, Inside: true, Port: 80, Endpoints: targets("10.244.1.2:8000")},
	}
	if !reflect.DeepEqual(inside.Services, want) {
		t.Errorf("in-cluster clients have %+v, want %+v", inside.Services, want)
	}
}
