package proxy_test

import (
	"net/netip"
	"reflect"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/network/proxy"
)

// exposed is a pod with port 8080 at a port of its node.
func exposed(name string, age int, hostIP string, hostPort int32, change func(*corev1.Pod)) *corev1.Pod {
	pod := &corev1.Pod{
		Namespace: "default", Name: name, CreationTimestamp: metav1.NewTime(time.Unix(int64(age), 0)),
		Spec:   corev1.PodSpec{Containers: []corev1.Container{{Ports: []corev1.ContainerPort{{ContainerPort: 8080, HostPort: hostPort, HostIP: hostIP}, {ContainerPort: 9090}}}}},
		Status: corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "10.244.1.2"},
	}
	if change != nil {
		change(pod)
	}
	return pod
}

func TestHostPorts(t *testing.T) {
	forwarded := proxy.Service{Name: "pod default/a:", Protocol: proxy.TCP, NodePort: 80, Endpoints: targets("10.244.1.2:8080"), PreserveSource: true}
	at := func(address string) proxy.Service {
		s := forwarded
		s.NodePort, s.Port, s.External = 0, 80, []netip.Addr{netip.MustParseAddr(address)}
		return s
	}
	for _, tc := range []struct {
		name string
		pods []*corev1.Pod
		want []proxy.Service
		lose string // the pod that goes without
	}{
		{"at all addresses", []*corev1.Pod{exposed("a", 1, "", 80, nil)}, []proxy.Service{forwarded}, ""},
		{"at all addresses, in other words", []*corev1.Pod{exposed("a", 1, "0.0.0.0", 80, nil)}, []proxy.Service{forwarded}, ""},
		{"at one", []*corev1.Pod{exposed("a", 1, "127.0.0.1", 80, nil)}, []proxy.Service{at("127.0.0.1")}, ""},
		{"at the node's", []*corev1.Pod{exposed("a", 1, "192.0.2.1", 80, nil)}, []proxy.Service{at("192.0.2.1")}, ""},
		{"at another machine's", []*corev1.Pod{exposed("a", 1, "198.51.100.7", 80, nil)}, nil, ""},
		{"the first keeps it", []*corev1.Pod{exposed("0", 2, "", 80, nil), exposed("a", 1, "", 80, nil)}, []proxy.Service{forwarded}, "0"},
		{"by a sidecar", []*corev1.Pod{exposed("a", 1, "", 80, func(p *corev1.Pod) {
			always := corev1.ContainerRestartPolicyAlways
			p.Spec.Containers[0].RestartPolicy = &always
			p.Spec.InitContainers, p.Spec.Containers = p.Spec.Containers, nil
		})}, []proxy.Service{forwarded}, ""},
		{"no such ports, no address yet, ended, on the host's network", []*corev1.Pod{
			exposed("a", 1, "", 0, nil),
			exposed("b", 1, "", 80, func(p *corev1.Pod) { p.Status.PodIP = "" }),
			exposed("c", 1, "", 80, func(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded }),
			exposed("d", 1, "", 80, func(p *corev1.Pod) { p.Spec.HostNetwork = true }),
		}, nil, ""},
	} {
		t.Run(tc.name, func(t *testing.T) {
			got, without := proxy.HostPorts(tc.pods, proxy.Options{NodeAddresses: addresses("192.0.2.1")})
			if !reflect.DeepEqual(got.Services, tc.want) {
				t.Errorf("got  %+v\nwant %+v", got.Services, tc.want)
			}
			if len(without) > 1 || (len(without) == 1) != (tc.lose != "") || (len(without) == 1 && without[0].Name != tc.lose) {
				t.Errorf("%d pods go without, want %q", len(without), tc.lose)
			}
		})
	}
}

// A port at an address of one family is no matter of the other's rules.
func TestHostPortsForIPv6(t *testing.T) {
	both := func(p *corev1.Pod) {
		p.Status.PodIPs = []corev1.PodIP{{IP: "10.244.1.2"}, {IP: "fd00:10:244::2"}}
	}
	pods := []*corev1.Pod{exposed("a", 1, "", 80, both), exposed("b", 2, "127.0.0.1", 81, both), exposed("c", 3, "192.0.2.1", 82, both), exposed("d", 4, "", 83, nil), exposed("e", 5, "2001:db8::1", 84, both)}
	got, _ := proxy.HostPorts(pods, proxy.Options{NodeAddresses: addresses("2001:db8::1"), ServiceCIDR: netip.MustParsePrefix("fd00:10:96::/112")})
	want := []proxy.Service{
		{Name: "pod default/a:", Protocol: proxy.TCP, NodePort: 80, Endpoints: targets("[fd00:10:244::2]:8080"), PreserveSource: true},
		{Name: "pod default/e:", Protocol: proxy.TCP, External: []netip.Addr{netip.MustParseAddr("2001:db8::1")}, Port: 84, Endpoints: targets("[fd00:10:244::2]:8080"), PreserveSource: true},
	}
	if !reflect.DeepEqual(got.Services, want) {
		t.Errorf("got  %+v\nwant %+v", got.Services, want)
	}
}
