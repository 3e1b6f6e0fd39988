package pod_test

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
)

// The change restarts the agent. Containers find the new IP in /etc/hosts after their next start.
func TestRunningPodGetsASecondIPWhenTheClusterBecomesDualStack(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "serve"))
		r.end()
		r.cluster.second = func(first netip.Addr) netip.Addr { return netip.AddrFrom16([16]byte{0xfd, 15: first.As4()[3]}) }
		r.start()
		r.after(time.Second)
		if got := r.pod("web").Status; got.PodIP != "10.244.0.1" || len(got.PodIPs) != 2 || got.PodIPs[1].IP != "fd00::1" {
			t.Errorf("status has %s and %v", got.PodIP, got.PodIPs)
		}
		r.runtime.Kill("uid-web", "main", 1)
		r.after(15 * time.Second)
		if got := r.file("pods/uid-web/hosts"); !strings.Contains(got, "10.244.0.1\tweb\nfd00::1\tweb\n") {
			t.Errorf("hosts holds %q", got)
		}
	})
}

// After a boot, the node often gets its IPv6 address only when its pods already run.
func TestHostIPsIncludeALateNodeIP(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("web", "serve"))
		r.apply(with(simple("host", "serve"), func(p *corev1.Pod) { p.Spec.HostNetwork = true }))
		r.nodeIP6.Store(new(netip.MustParseAddr("2001:db8::1")))
		r.manager.ResyncStatuses()
		r.after(time.Second)
		for _, name := range []string{"web", "host"} {
			if got := r.pod(name).Status; got.HostIP != "192.0.2.1" || len(got.HostIPs) != 2 || got.HostIPs[1].IP != "2001:db8::1" {
				t.Errorf("%s: the node has %s and %v", name, got.HostIP, got.HostIPs)
			}
		}
		if got := r.pod("host").Status.PodIPs; len(got) != 2 || got[1].IP != "2001:db8::1" {
			t.Errorf("the pod on the host's network has %v", got)
		}
	})
}

// Programs such as VPN clients add their own name servers and hosts, and rely on them.
func TestChangesToNetworkFilesAreKept(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.maps["settings"], r.cluster.maps["other"] = &corev1.ConfigMap{}, &corev1.ConfigMap{}
		r.apply(with(simple("web", "serve"), projecting))
		for _, name := range []string{"hosts", "resolv.conf", "hostname"} {
			if err := os.WriteFile(filepath.Join(r.dir, "pods/uid-web", name), []byte("own\n"), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		check := func(when string, hostsStay bool) {
			t.Helper()
			if got := r.file("pods/uid-web/resolv.conf") + r.file("pods/uid-web/hostname"); got != "own\nown\n" {
				t.Errorf("%s resolv.conf and hostname hold %q", when, got)
			}
			if got := r.file("pods/uid-web/hosts"); (got == "own\n") != hostsStay || (!hostsStay && !strings.Contains(got, "10.244.0.1\tweb\n")) {
				t.Errorf("%s hosts holds %q", when, got)
			}
		}
		r.after(5 * time.Minute) // The volumes are renewed meanwhile.
		check("after some minutes", true)
		r.runtime.Kill("uid-web", "main", 1)
		r.after(15 * time.Second)
		check("after a restart", false)
	})
}
