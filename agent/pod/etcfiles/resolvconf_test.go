package etcfiles

import (
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestResolvConf(t *testing.T) {
	n := Node{ClusterDomain: "cluster.local", ClusterDNS: []netip.Addr{netip.MustParseAddr("10.96.0.10")}}
	config := &corev1.PodDNSConfig{
		Nameservers: []string{"192.0.2.1", "192.0.2.1"}, Searches: []string{"a.example", "b.example"},
		Options: []corev1.PodDNSConfigOption{{Name: "ndots", Value: new("2")}, {Name: "edns0"}, {Name: "rotate", Value: new("")}},
	}
	const own = "search a.example b.example\nnameserver 192.0.2.1\noptions ndots:2 edns0 rotate\n"
	// This machine's search domains come between the two parts.
	const first, last = "search shop.svc.cluster.local svc.cluster.local cluster.local ",
		"a.example b.example\nnameserver 10.96.0.10\nnameserver 192.0.2.1\noptions ndots:2 edns0 rotate\n"
	for _, test := range []struct {
		spec        corev1.PodSpec
		first, last string
	}{
		{corev1.PodSpec{DNSPolicy: corev1.DNSNone}, own, own},
		{corev1.PodSpec{DNSPolicy: corev1.DNSNone, HostNetwork: true}, own, own},
		{corev1.PodSpec{DNSPolicy: corev1.DNSClusterFirst}, first, last},
		{corev1.PodSpec{DNSPolicy: corev1.DNSClusterFirstWithHostNet, HostNetwork: true}, first, last},
	} {
		test.spec.DNSConfig = config
		got, err := n.resolvConf(&corev1.Pod{Namespace: "shop", Spec: test.spec})
		if err != nil || !strings.HasPrefix(got, test.first) || !strings.HasSuffix(got, test.last) {
			t.Errorf("%s: %q, %v; want %q … %q", test.spec.DNSPolicy, got, err, test.first, test.last)
		}
	}
}

// A machine may run a local name server, such as dnsmasq, which pods cannot reach directly.
func TestLoopbackNameServersAreReplacedByTheClusterDNS(t *testing.T) {
	n := Node{ClusterDNS: []netip.Addr{netip.MustParseAddr("10.96.0.10")}}
	for text, want := range map[string]string{
		"nameserver 127.0.0.1\nsearch a.example\n":                   "search a.example\nnameserver 10.96.0.10\n",
		"nameserver 127.0.0.1\nnameserver ::1\nnameserver 192.0.2.1": "nameserver 10.96.0.10\nnameserver 192.0.2.1\n",
		"nameserver 192.0.2.1\nnameserver fe80::1%eth0":              "nameserver 192.0.2.1\nnameserver fe80::1%eth0\n",
	} {
		c := parseResolver(text)
		c.servers = n.reachable(c.servers)
		if c.String() != want {
			t.Errorf("%q: %q, want %q", text, c, want)
		}
	}
}
