package admission

import (
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestForbiddenSysctl(t *testing.T) {
	unsafe := []string{"net.core.*", "kernel.msgmax", "kernel.shm*", "kernel.domainname"}
	for name, tc := range map[string]struct {
		sysctl               string
		hostNetwork, hostIPC bool
		want                 string
	}{
		"safe":                   {sysctl: "net.ipv4.tcp_syncookies"},
		"safe with slashes":      {sysctl: "net/ipv4/tcp_syncookies"},
		"allowed by name":        {sysctl: "kernel.msgmax"},
		"allowed by pattern":     {sysctl: "net.core.somaxconn"},
		"not allowed":            {sysctl: "kernel.msgmnb", want: `forbidden sysctl: "kernel.msgmnb" not allowlisted`},
		"allowed name as prefix": {sysctl: "kernel.msgmaximum", want: `forbidden sysctl: "kernel.msgmaximum" not allowlisted`},
		"of the host's network":  {sysctl: "net.core.somaxconn", hostNetwork: true, want: `forbidden sysctl: "net.core.somaxconn" not allowed with host Net enabled`},
		"of the host's names":    {sysctl: "kernel.domainname", hostNetwork: true, want: `forbidden sysctl: "kernel.domainname" not allowed with host UTS enabled`},
		"of the pod's names":     {sysctl: "kernel.domainname"},
		"of the host's IPC":      {sysctl: "kernel.shm_next_id", hostIPC: true, want: `forbidden sysctl: "kernel.shm_next_id" not allowed with host IPC enabled`},
	} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{HostNetwork: tc.hostNetwork, HostIPC: tc.hostIPC,
			SecurityContext: &corev1.PodSecurityContext{Sysctls: []corev1.Sysctl{{Name: tc.sysctl, Value: "1"}}}}}
		if got := forbiddenSysctl(pod, unsafe); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

func TestNetworkSysctlsOfDockerContainers(t *testing.T) {
	for name, want := range map[string]bool{
		"net.core.somaxconn": true, "net/ipv4/ip_forward": true, "net.ipv4.conf.all.src_valid_mark": true,
		"net.ipv6.conf.all.disable_ipv6": true, "net.ipv4.tcp_tw_reuse": true,
		"net.ipv4.tcp_mem": false, "net.ipv4.tcp_child_ehash_entries": false, "net/ipv4/conf/eth0/proxy_arp_pvlan": false,
		"net.ipv4.ipfrag_high_thresh": false, "net.netfilter.nf_conntrack_max": false, "kernel.msgmax": false,
	} {
		pod := &corev1.Pod{Spec: corev1.PodSpec{SecurityContext: &corev1.PodSecurityContext{Sysctls: []corev1.Sysctl{{Name: name}}}}}
		if forbiddenSysctl(pod, nil) == "" {
			t.Errorf("%s is allowed without the annotation", name)
		}
		pod.Annotations = map[string]string{dockercompat.ContainerOptions: "{}"}
		if why := forbiddenSysctl(pod, nil); (why == "") != want {
			t.Errorf("%s: got %q, want allowed = %t", name, why, want)
		}
		pod.Spec.HostNetwork = true
		if forbiddenSysctl(pod, nil) == "" {
			t.Errorf("%s is allowed in the host's network", name)
		}
	}
}
