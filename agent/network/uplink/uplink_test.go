package uplink

import (
	"errors"
	"maps"
	"net/netip"
	"testing"

	"github.com/musterhq/muster/internal/model/nodelink"
	"github.com/musterhq/muster/internal/transport/tunnel"
)

func TestAutoFollowsObservations(t *testing.T) {
	const own, public, moved = "192.168.1.2", "203.0.113.1", "203.0.113.2"
	u := New(Config{Servers: func() []string { return []string{"a", "b"} }})
	tunnelled := true // remembered
	for i, step := range []struct {
		server, sees string
		tunnelled    bool
		published    string
	}{
		{"a", own, true, own},
		{"b", own, false, own},
		{"b", public, true, public},
		{"b", "", true, public}, // unreachable
		{"a", own, true, public},
		{"a", "10.0.0.1", true, public},
		{"b", moved, true, moved},
	} {
		o := tunnel.Observation{Server: step.server, Err: errors.New("unreachable")}
		if step.sees != "" {
			o = tunnel.Observation{Server: step.server, Address: netip.MustParseAddr(step.sees), Translated: step.sees != own}
		}
		u.observe(o)
		tunnelled = u.decide(tunnelled)
		if tunnelled != step.tunnelled || u.observed.Address.String() != step.published {
			t.Errorf("step %d: tunnelled is %t at %s", i, tunnelled, u.observed.Address)
		}
	}
}

func TestAnnotationPatch(t *testing.T) {
	const flag, address = nodelink.TunnelAnnotation, nodelink.ObservedIPAnnotation
	both := map[string]string{flag: "true", address: "203.0.113.1"}
	moved := netip.MustParseAddr("203.0.113.2")
	for name, c := range map[string]struct{ got, want map[string]any }{
		"never tunnelled":      {annotationPatch(nil, false, moved), nil},
		"new":                  {annotationPatch(nil, true, moved), map[string]any{flag: "true", address: "203.0.113.2"}},
		"moved":                {annotationPatch(both, true, moved), map[string]any{address: "203.0.113.2"}},
		"no server responded":  {annotationPatch(both, true, netip.Addr{}), nil},
		"no longer behind NAT": {annotationPatch(both, false, moved), map[string]any{flag: nil, address: nil}},
	} {
		if !maps.Equal(c.got, c.want) {
			t.Errorf("%s: patch is %v, want %v", name, c.got, c.want)
		}
	}
}
