package podports_test

import (
	"context"
	"net/netip"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/podports"
	"github.com/musterhq/muster/agent/runtime"
)

// sockets has listeners that are separated by spaces. A firewall rule redirects port 15001.
type sockets struct {
	listeners string
	dialed    bool
}

func (s *sockets) Listeners(string) (found []netip.AddrPort, _ error) {
	for text := range strings.FieldsSeq(s.listeners) {
		found = append(found, netip.MustParseAddrPort(text))
	}
	return found, nil
}

func (s *sockets) Refuses(context.Context, netip.AddrPort) bool {
	s.dialed = true
	return !strings.Contains(s.listeners, ":15001")
}

func TestInspect(t *testing.T) {
	p := pod.Snapshot{Pod: &corev1.Pod{}, Status: &corev1.PodStatus{}, State: &runtime.Pod{Sandbox: runtime.Sandbox{NetNS: "ns"}}}
	to := netip.MustParseAddrPort("10.0.0.1:80")
	for listeners, want := range map[string]string{
		"0.0.0.0:80":              "not dialed",
		"10.0.0.1:80":             "not dialed",
		"0.0.0.0:15001":           "",
		"[::]:80":                 "[::]:80",
		"0.0.0.0:22 127.0.0.1:80": "127.0.0.1:80 0.0.0.0:22",
	} {
		s := &sockets{listeners: listeners}
		result := podports.Inspect(t.Context(), s, p, to)
		got := strings.Join(result.GetRefusal().GetListeners(), " ")
		if !s.dialed {
			got += "not dialed"
		}
		if !result.GetInspected() || got != want {
			t.Errorf("%s: got %q, want %q", listeners, got, want)
		}
	}
	p.State.Sandbox.NetNS = ""
	if podports.Inspect(t.Context(), &sockets{}, p, to).GetInspected() {
		t.Error("a pod in the host's network was inspected")
	}
}
