package cause_test

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/message/cause"
)

func TestRouteWarningsOfOlderMembers(t *testing.T) {
	const (
		harmless = `{"code":""}`
		rejected = `{"code":"RouteRejected","severity":"Failing"}`
		orphaned = `{"code":"RouteRejected","severity":"Failing","args":{"fault":"MissingParent"}}`
	)
	for _, tt := range []struct{ reason, message, want string }{
		{"PathTaken", "the path / of a.test is served by the older Ingress a/old: remove the path from one of the Ingresses", rejected},
		{"InvalidPath", "the path /( is matched literally: use pathType Prefix to match everything under a path, or set the use-regex annotation", harmless},
		{"InvalidPath", "the path /(: missing closing ). The syntax is RE2, which has no lookaround or backreferences. " +
			"Until you fix the path, paths that begin with / answer 503", rejected},
		{"InvalidAnnotation", "ssl-passthrough needs a host that belongs to this namespace and has the path /: TLS for a.test ends at the proxy", rejected},
		{"InvalidBackend", `the path / returns 503 because the Service "web" does not exist`, harmless},
		{"UnknownClass", `there is no IngressClass "edge": install its controller, or set ingressClassName to muster`, orphaned},
		{"Pending", "no proxy is ready: see kubectl get pods -n muster-ingress", `{"code":"RoutePending","severity":"Failing"}`},
		{"CertificateRefused", `Secret tls: "b.test" gets no certificate`, `{"code":"CertificateFailed","severity":"Degraded"}`},
	} {
		expect(t, tt.message, cause.OfEvent(event("Ingress", tt.reason, tt.message)), tt.want)
	}
}

func TestGatewaySignatureOfOlderMembers(t *testing.T) {
	for c, want := range map[metav1.Condition]bool{
		{Type: "Accepted", Message: "by muster.io/gateway"}:                                                       true,
		{Type: "Programmed", Message: "listener a: there is no Secret a/b; reported by muster.io/gateway"}:        true,
		{Type: "ResolvedRefs", Message: "by muster.io/gateway"}:                                                   false,
		{Type: "Accepted", Message: "no longer served: the Gateway was deleted or belongs to another controller"}: false,
	} {
		if got := cause.HasGatewaySignature([]metav1.Condition{c}); got != want {
			t.Errorf("%s %q: signed = %t", c.Type, c.Message, got)
		}
	}
}

func TestAnnouncementsOfOlderMembers(t *testing.T) {
	for _, tt := range []struct{ reason, message, want string }{
		{"AddressConflict", "The host with MAC address 02:00:00:00:00:01 also uses 192.0.2.1, so clients may reach either host: " +
			"remove the address from that host or from the load balancer pool",
			`{"code":"LoadBalancerPending","args":{"fault":"AddressConflict","host":"192.0.2.1"}}`},
		{"AddressOutsideNetwork", "Node 10.0.0.5 is not on a subnet that contains 2001:db8::1, so the address cannot be announced: " +
			"use addresses from the nodes' subnet in the load balancer pool",
			`{"code":"LoadBalancerPending","args":{"fault":"AddressOutsideNetwork","host":"2001:db8::1"}}`},
		{"PortInUse", "A process on node n1 already listens on the Service's port, so the port is not forwarded on that node", `{"code":""}`},
	} {
		expect(t, tt.message, cause.OfAnnouncement(event("Service", tt.reason, tt.message)), tt.want)
	}
}
