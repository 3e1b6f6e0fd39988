package proxy

import (
	"net/netip"
	"reflect"
	"testing"
	"time"
)

// TestEqual changes each field, also those that are added some day.
func TestEqual(t *testing.T) {
	other := Service{Name: "default/web:", Protocol: UDP, ClusterIP: netip.MustParseAddr("10.96.0.7"), Port: 80, NodePort: 30080,
		External: []netip.Addr{netip.MustParseAddr("203.0.113.7")}, Affinity: time.Second, Endpoints: []netip.AddrPort{netip.MustParseAddrPort("10.244.1.2:80")},
		Draining: []netip.AddrPort{netip.MustParseAddrPort("10.244.1.3:80")}, Remote: true, PreserveSource: true, Silent: true, Inside: true}
	if same := other; !same.Equal(&other) {
		t.Error("a service differs from itself")
	}
	for i := range reflect.TypeFor[Service]().NumField() {
		changed := other
		reflect.ValueOf(&changed).Elem().Field(i).SetZero()
		if changed.Equal(&other) {
			t.Errorf("%s is not compared", reflect.TypeFor[Service]().Field(i).Name)
		}
		if reflect.ValueOf(other).Field(i).IsZero() {
			t.Errorf("%s has no value in this test", reflect.TypeFor[Service]().Field(i).Name)
		}
	}
}

// All services of a name stay together: they answer at the same node port.
func TestChangesOfOneName(t *testing.T) {
	web := Service{Name: "default/web:", Port: 80}
	outside := Service{Name: "default/web:", Port: 80, NodePort: 30080}
	changed := outside
	changed.Silent = true
	before, after := Changes(Rules{Services: []Service{web, outside}}, Rules{Services: []Service{web, changed}})
	if len(before.Services) != 2 || len(after.Services) != 2 {
		t.Errorf("got %v and %v", before.Services, after.Services)
	}
}

func TestChanges(t *testing.T) {
	address := netip.MustParseAddr("192.168.77.1")
	named := func(ports ...uint16) (out Rules) {
		for i, port := range ports {
			if port > 0 {
				out.Services = append(out.Services, Service{Name: string(rune('a' + i)), Port: port})
			}
		}
		out.NodeAddresses = []netip.Addr{address}
		return out
	}
	elsewhere := named(1)
	elsewhere.NodeAddresses = nil
	for name, test := range map[string]struct{ old, now, before, after Rules }{
		"nothing":         {named(1, 2), named(1, 2), named(), named()},
		"one":             {named(1, 2, 3), named(1, 7, 3), named(0, 2), named(0, 7)},
		"one more":        {named(1, 0, 3), named(1, 2, 3), named(), named(0, 2)},
		"fewer":           {named(1, 2, 3), named(0, 2), named(1, 0, 3), named()},
		"all":             {named(), named(1, 2), named(), named(1, 2)},
		"another address": {named(1), elsewhere, named(1), elsewhere},
	} {
		before, after := Changes(test.old, test.now)
		if !reflect.DeepEqual(before, test.before) || !reflect.DeepEqual(after, test.after) {
			t.Errorf("%s: got %v and %v, want %v and %v", name, before, after, test.before, test.after)
		}
	}
}
