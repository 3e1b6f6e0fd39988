package service_test

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/service"
)

func TestAt(t *testing.T) {
	f := shop()
	web, routed := f.Service, f.Service.DeepCopy()
	web.Spec.ClusterIPs, web.Spec.HealthCheckNodePort = []string{"10.96.0.7", "fd77::7"}, 30099
	web.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.1"}, {IP: "198.51.100.1"}}
	routed.Name, routed.Spec.ClusterIP, routed.Spec.Ports[0].NodePort = "routed", "10.96.0.8", 0
	routed.Spec.ExternalIPs = []string{"203.0.113.1", "203.0.113.2"}
	nodes := []*corev1.Node{node("n1", "198.51.100.1", corev1.ConditionTrue)}
	for address, want := range map[string]string{
		"10.96.0.7:0": "web", "10.96.0.7:81": "", "[fd77::7]:80": "web",
		"203.0.113.1:0": "web", "203.0.113.1:80": "web", "203.0.113.2:0": "routed", "203.0.113.1:30080": "",
		"198.51.100.1:0": "", "198.51.100.1:80": "web", "198.51.100.1:30080": "web", "198.51.100.1:30099": "web",
	} {
		at, got := netip.MustParseAddrPort(address), ""
		if s := service.At([]*corev1.Service{routed, web}, nodes, at.Addr(), at.Port()); s != nil {
			got = s.Name
		}
		if got != want {
			t.Errorf("at %s answers %q, want %q", address, got, want)
		}
	}
}
