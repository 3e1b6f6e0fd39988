package acme

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/ingressconfig"
)

func balanced(namespace, name, ip string, port int32, given ...corev1.PortStatus) *corev1.Service {
	s := &corev1.Service{Spec: corev1.ServiceSpec{Ports: []corev1.ServicePort{{Port: port}}}}
	s.Namespace, s.Name = namespace, name
	s.Status.LoadBalancer.Ingress = []corev1.LoadBalancerIngress{{IP: ip, Ports: given}}
	return s
}

func TestSolver(t *testing.T) {
	const here, ns = "10.0.0.1", ingressconfig.Namespace
	given, denied := corev1.PortStatus{Port: 80}, corev1.PortStatus{Port: 80, Error: new("PortInUse")}
	for name, c := range map[string]struct {
		services []*corev1.Service
		want     string
	}{
		"a free port":           {[]*corev1.Service{balanced(ns, "own", here, 443)}, "own"},
		"its own":               {[]*corev1.Service{balanced(ns, "ingress", here, 80, denied), balanced(ns, "own", here, 80, given)}, "own"},
		"at another address":    {[]*corev1.Service{balanced(ns, "ingress", "10.0.0.2", 80)}, "own"},
		"the Ingresses have it": {[]*corev1.Service{balanced(ns, "own", here, 80, denied), balanced(ns, "ingress", here, 80, given)}, "ingress"},
		"a stranger's Gateway":  {[]*corev1.Service{balanced(ns, "theirs", here, 80, given)}, "belongs to Service muster-ingress/theirs"},
		"another proxy":         {[]*corev1.Service{balanced("traefik", "ingress", here, 80)}, "belongs to Service traefik/ingress"},
	} {
		got, err := solver("own", []corev1.LoadBalancerIngress{{IP: here}}, c.services, func(frontend string) bool { return frontend == "ingress" })
		if (err == nil && got != c.want) || (err != nil && !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: got %q, %v; want %s", name, got, err, c.want)
		}
	}
}
