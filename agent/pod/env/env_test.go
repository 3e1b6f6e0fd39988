package env

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestExpand(t *testing.T) {
	values := map[string]string{"A": "1", "B": "$(A)"}
	lookup := func(n string) (string, bool) { v, ok := values[n]; return v, ok }
	for in, want := range map[string]string{
		"$(A)": "1", "x$(A)y": "x1y", "$(B)": "$(A)", "$(C)": "$(C)", "$$(A)": "$(A)", "$$$(A)": "$1",
		"$A": "$A", "$(A": "$(A", "$": "$", "": "", "$()": "$()",
	} {
		if got := Expand(in, lookup); got != want {
			t.Errorf("Expand(%q) = %q, want %q", in, got, want)
		}
	}
}

func TestServiceEnv(t *testing.T) {
	svc := func(ns, name, ip string, ports ...corev1.ServicePort) *corev1.Service {
		s := &corev1.Service{Spec: corev1.ServiceSpec{ClusterIP: ip, Ports: ports}}
		s.Namespace, s.Name = ns, name
		return s
	}
	port := corev1.ServicePort{Name: "https", Port: 443, Protocol: corev1.ProtocolTCP}
	all := []*corev1.Service{
		svc("default", "kubernetes", "10.96.0.1", port), svc("a", "my-db", "10.96.0.9", corev1.ServicePort{Port: 5432}),
		svc("b", "other", "10.96.0.8", port), svc("a", "headless", corev1.ClusterIPNone, port),
	}
	values := func(links bool) map[string]string {
		out := map[string]string{}
		for _, e := range serviceEnv(all, "a", links) {
			out[e.Name] = e.Value
		}
		return out
	}
	with := values(true)
	for name, want := range map[string]string{
		"KUBERNETES_SERVICE_HOST": "10.96.0.1", "KUBERNETES_SERVICE_PORT_HTTPS": "443",
		"KUBERNETES_PORT": "tcp://10.96.0.1:443", "MY_DB_SERVICE_HOST": "10.96.0.9",
		"MY_DB_PORT_5432_TCP_ADDR": "10.96.0.9", "MY_DB_PORT_5432_TCP": "tcp://10.96.0.9:5432",
	} {
		if with[name] != want {
			t.Errorf("%s=%q, want %q", name, with[name], want)
		}
	}
	if _, ok := with["OTHER_SERVICE_HOST"]; ok {
		t.Error("a service of another namespace is there")
	}
	without := values(false)
	if _, ok := without["MY_DB_SERVICE_HOST"]; ok || without["KUBERNETES_SERVICE_HOST"] == "" {
		t.Errorf("without links: %v", without)
	}
}
