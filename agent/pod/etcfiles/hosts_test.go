package etcfiles

import (
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestHostNames(t *testing.T) {
	pod := &corev1.Pod{Spec: corev1.PodSpec{HostAliases: []corev1.HostAlias{{IP: "192.0.2.1", Hostnames: []string{"pinned"}}}}}
	pod.Annotations = map[string]string{dockercompat.HostNames: "web, my_app.internal,web-1,pinned,localhost"}
	got, err := hostsFile(pod, []netip.Addr{netip.MustParseAddr("10.244.0.1"), netip.MustParseAddr("fd00::1")}, "web-1", "")
	const want = "192.0.2.1\tpinned\n10.244.0.1\tweb\nfd00::1\tweb\n10.244.0.1\tmy_app.internal\nfd00::1\tmy_app.internal\n"
	if err != nil || !strings.HasSuffix(got, want) {
		t.Errorf("got %q, %v; want the suffix %q", got, err, want)
	}
}

func TestFirstHostNameCanBeCanonical(t *testing.T) {
	for names, want := range map[string]string{
		"mail.example.test,smtp": "10.244.0.1\tmail.example.test\tmail\n10.244.0.1\tsmtp\n",
		"smtp,mail.example.test": "10.244.0.1\tmail\n10.244.0.1\tsmtp\n10.244.0.1\tmail.example.test\n",
		"mail,mail.example.test": "10.244.0.1\tmail\n10.244.0.1\tmail.example.test\n",
	} {
		pod := &corev1.Pod{}
		pod.Annotations = map[string]string{dockercompat.HostNames: names}
		got, err := hostsFile(pod, []netip.Addr{netip.MustParseAddr("10.244.0.1")}, "mail", "")
		if err != nil || !strings.HasSuffix(got, want) {
			t.Errorf("%s: got %q, %v; want the suffix %q", names, got, err, want)
		}
	}
}
