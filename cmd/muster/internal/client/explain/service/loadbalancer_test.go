package service_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/client/explain/service"
	"github.com/musterhq/muster/internal/model/finding"
	"github.com/musterhq/muster/internal/model/lbpool"
	"github.com/musterhq/muster/internal/model/warning"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/services/controllermanager/features/loadbalancer"
)

func TestExplainLoadBalancer(t *testing.T) {
	waits := []metav1.Condition{{Type: loadbalancer.Served, Status: metav1.ConditionFalse, Reason: "PortInUse", Message: "port 80/TCP of the nodes belongs to Service a/b"}}
	two := []corev1.LoadBalancerIngress{{IP: "192.0.2.1"}, {IP: "192.0.2.2"}}
	for _, tc := range []struct {
		name   string
		change func(*corev1.Service)
		want   string
	}{
		{"served", func(s *corev1.Service) { s.Status.LoadBalancer.Ingress = two }, "available at 2 addresses"},
		{"waiting for a port", func(s *corev1.Service) { s.Status.Conditions = waits }, "pending: port 80/TCP of the nodes belongs to Service a/b"},
		{"served in part", func(s *corev1.Service) { s.Status.LoadBalancer.Ingress, s.Status.Conditions = two[:1], waits }, "available at 1 address, but not on all ports: port 80/TCP"},
		{"served at an address of its own", func(s *corev1.Service) {
			s.Status.LoadBalancer.Ingress = two[:1]
			lbpool.SetOwner(&s.Status, "first")
		}, "node first announces 192.0.2.1"},
		{"and in part", func(s *corev1.Service) {
			s.Status.LoadBalancer.Ingress, s.Status.Conditions = two[:1], slices.Clone(waits)
			lbpool.SetOwner(&s.Status, "first")
		}, "has 192.0.2.1, but: port 80/TCP"},
		{"another class", func(s *corev1.Service) { s.Spec.LoadBalancerClass = new("example.com/a") }, "pending: the load balancer of class example.com/a"},
		{"nothing yet", func(*corev1.Service) {}, "the setting disable names load-balancer"},
		{"another type", func(s *corev1.Service) { s.Spec.Type = corev1.ServiceTypeNodePort }, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := shop()
			f.Service.Spec.Type = corev1.ServiceTypeLoadBalancer
			tc.change(f.Service)
			if got := service.Explain(f).LoadBalancer; !strings.Contains(got, tc.want) || (tc.want == "" && got != "") {
				t.Errorf("%q, want %q", got, tc.want)
			}
		})
	}
	f := shop()
	f.Service.Spec.Type, f.Service.Status.LoadBalancer.Ingress = corev1.ServiceTypeLoadBalancer, two
	f.Seen.Routes = append(f.Seen.Routes, &agentv1.ServiceRoute{Protocol: "TCP", Address: "192.0.2.1:80", Endpoints: f.Seen.GetRoutes()[0].GetEndpoints()})
	e := service.Explain(f)
	if at := e.Ports[0].Addresses; !e.Works || len(at) != 3 || at[1].Address != "192.0.2.1:80" || len(at[1].Leads) != 2 {
		t.Errorf("works: %v (%s), at %+v; want the node's address among them", e.Works, e.Verdict, at)
	}
}

// The last line is about the load balancer, too: it is what such a Service is for.
func TestVerdictOnLoadBalancer(t *testing.T) {
	const inside = "not reachable from outside the cluster: "
	event := func(node string, fault finding.Fault, address string) func(*service.Facts) {
		return func(f *service.Facts) {
			f.Events = []*corev1.Event{{Source: corev1.EventSource{Host: node}, Reason: "Reworded", Message: "Reworded"}}
			attached := finding.Error{Findings: []finding.Finding{warning.UnusableAddress(fault, address)}}
			f.Events[0].Annotations = attached.EventAnnotations()
		}
	}
	for _, tc := range []struct {
		change  func(*service.Facts)
		verdict string
	}{
		{func(f *service.Facts) { f.Service.Status = corev1.ServiceStatus{} }, inside + "load balancer pending: the built-in"},
		{func(f *service.Facts) {
			f.Service.Status, f.Service.Spec.LoadBalancerClass = corev1.ServiceStatus{}, new("muster.io/pol")
		}, inside + "load balancer pending: there is no load balancer class muster.io/pol"},
		{func(f *service.Facts) { lbpool.SetUnowned(&f.Service.Status, "NoNodes", "no node") }, inside},
		{func(f *service.Facts) {
			f.Service.Status.Conditions = append(f.Service.Status.Conditions, metav1.Condition{Type: loadbalancer.Served, Message: "no IPv6 address is left"})
		}, "works in part: load balancer has 203.0.113.1, but: no IPv6"},
		{event("n1", finding.AddressOutsideNetwork, "203.0.113.1"), inside + "reworded"},
		{event("n1", finding.AddressOutsideNetwork, "203.0.113.10"), ""}, // an address of before
		{event("n2", finding.AddressOutsideNetwork, "203.0.113.1"), ""},  // an owner of before
		{event("n1", finding.AddressConflict, "203.0.113.1"), "works in part: unless this was fixed"},
	} {
		f := shop()
		f.Service.Spec.Type, f.Service.Spec.LoadBalancerSourceRanges = corev1.ServiceTypeLoadBalancer, []string{" 10.0.0.0/8"}
		f.Service.Spec.IPFamilies = []corev1.IPFamily{corev1.IPv4Protocol, corev1.IPv6Protocol}
		f.Service.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: "203.0.113.1"}}
		lbpool.SetOwner(&f.Service.Status, "n1")
		tc.change(&f)
		e := service.Explain(f)
		if e.Works == strings.HasPrefix(tc.verdict, inside) || !strings.HasPrefix(e.Verdict, tc.verdict) || (tc.verdict == "" && e.Verdict != "works") {
			t.Errorf("works %t: %s; want %q", e.Works, e.Verdict, tc.verdict)
		}
		if !slices.Equal(e.SourceRanges, []string{"10.0.0.0/8", "::/0"}) {
			t.Errorf("source ranges %q", e.SourceRanges)
		}
	}
}
