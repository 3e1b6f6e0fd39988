package networkpolicy_test

import (
	"fmt"
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/networkpolicy"
)

// BenchmarkCompute is what each change costs a node with 100 pods, 1,000 policies and 10,000
// pods that these speak of.
func BenchmarkCompute(b *testing.B) {
	var texts []string
	for i := range 1000 {
		texts = append(texts, fmt.Sprintf(`{podSelector: {matchLabels: {app: a%d}}, ingress: [{from: [{podSelector: {matchLabels: {app: a%d}}}, {ipBlock: {cidr: 192.0.%d.0/24}}], ports: [{port: %d}]}]}`,
			i%100, i, i%100, 8000+i%10))
	}
	c := cluster(b, texts...)
	c.Local, c.Peers = nil, nil
	for i := range 10_000 {
		pod := &corev1.Pod{Namespace: "x", Name: fmt.Sprint("p", i), Labels: map[string]string{"app": fmt.Sprint("a", i%1000), "pod-template-hash": fmt.Sprint(i % 1000)}}
		a := netip.AddrFrom4([4]byte{10, 244, byte(i / 100), byte(2 + i%100)})
		pod.Status.PodIPs = []corev1.PodIP{{IP: a.String()}}
		if i < 100 {
			c.Local = append(c.Local, networkpolicy.Local{Pod: pod, Addresses: []netip.Addr{a}})
		}
		c.Peers = append(c.Peers, pod)
	}
	for b.Loop() {
		if rules := networkpolicy.Compute(c); len(rules.Pods) != 100 {
			b.Fatalf("%d pods are isolated", len(rules.Pods))
		}
	}
}
