package network

import (
	"net/netip"
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// Who gives a host port to an address of another machine, or of a family that pods have not,
// is told.
func TestUnknownHostIP(t *testing.T) {
	addresses := []netip.Addr{netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("2001:db8::1")}
	for hostIP, want := range map[string]string{
		"": "", "0.0.0.0": "", "::": "", "192.0.2.1": "", "2001:0db8::1": "", "192.0.2.2": "192.0.2.2", "2001:db8::2": "2001:db8::2",
	} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{HostPort: 80, HostIP: hostIP}}}}}}
		if got := unknownHostIP(pod, addresses); got != want {
			t.Errorf("at %q: %q, want %q", hostIP, got, want)
		}
		pod.Spec.HostNetwork = true
		if unknownHostIP(pod, addresses) != "" {
			t.Errorf("at %q on the host's network: the pod's own program listens there", hostIP)
		}
	}
}
