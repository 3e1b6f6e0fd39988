package nftables

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
)

func named(name string, port uint16) proxy.Service {
	return proxy.Service{Name: name, ClusterIP: netip.MustParseAddr("10.96.7.7"), Port: port,
		Endpoints: []netip.AddrPort{netip.MustParseAddrPort("10.244.1.2:8000")}}
}

func TestUnchangedServicesKeepTheirParts(t *testing.T) {
	before := ipv4.layOut([]proxy.Service{named("a", 1), named("b", 2), named("b", 3), named("d", 4)}, nil)
	var got []int
	for _, p := range ipv4.layOut([]proxy.Service{named("b", 9), named("b", 3), named("c", 5), named("d", 4)}, before) {
		got = append(got, slices.Index(before, p))
	}
	if want := []int{-1, 2, -1, 3}; !slices.Equal(got, want) {
		t.Errorf("the parts were at %v, want %v", got, want)
	}
}

func TestNoHairpinForRemoteEndpoints(t *testing.T) {
	s := named("a", 1)
	for _, s.Remote = range []bool{false, true} {
		if has := slices.ContainsFunc(ipv4.newPart(&s).Elements, func(e nft.Element) bool { return e.Set == setHairpin }); has == s.Remote {
			t.Errorf("remote %t: hairpin %t", s.Remote, has)
		}
	}
}
