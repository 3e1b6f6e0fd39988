package upstream_test

import (
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/musterhq/muster/internal/model/ingressconfig"
	"github.com/musterhq/muster/services/ingress/upstream"
)

// Nothing here is dialled.

func TestForbidden(t *testing.T) {
	for address, want := range map[string]bool{
		"127.0.0.1": true, "127.9.9.9": true, "::1": true, "::ffff:127.0.0.1": true, "0.0.0.0": true, "::": true, "224.0.0.1": true,
		"169.254.0.1": true, "::ffff:169.254.0.1": true, "fe80::1%eth0": true, "fd00:ec2::254": true,
		"10.96.0.1": false, "203.0.113.1": false, "2001:db8::1": false, "fd12::1": false,
	} {
		if got := upstream.Forbidden(netip.MustParseAddr(address)); got != want {
			t.Errorf("%s: %v", address, got)
		}
	}
}

func TestEjectedEndpointIsPickedLastAndReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := upstream.NewRegistry(false)
		b, release, err := r.Use(&ingressconfig.Backend{Namespace: "ns", Service: "a"})
		if err != nil {
			t.Fatal(err)
		}
		defer release()
		two := map[string][]netip.AddrPort{"": {netip.MustParseAddrPort("127.0.0.1:1"), netip.MustParseAddrPort("127.0.0.1:2")}}
		r.Set("ns", "a", two, nil)
		pick := func(not ...*upstream.Endpoint) *upstream.Endpoint { return b.Pick(upstream.Choice{Not: not}) }
		bad, good := pick(), pick()
		bad.Eject()
		r.Set("ns", "a", two, nil)
		if first, second := pick(), pick(); first != good || second != good {
			t.Error("a shunned endpoint was taken")
		}
		if pick(good) != bad || pick(good, bad) != nil {
			t.Error("the shunned endpoint is not the last choice")
		}
		time.Sleep(5 * time.Second)
		if first, second := pick(), pick(); first == second {
			t.Error("the endpoint has not come back")
		}
	})
}

func TestRequestInFlightKeepsItsEndpoint(t *testing.T) {
	b, release, err := upstream.NewRegistry(false).Use(&ingressconfig.Backend{Address: "a.test:80"})
	if err != nil {
		t.Fatal(err)
	}
	e := b.Pick(upstream.Choice{})
	e.Eject()
	if !b.Has(e) {
		t.Error("a flow loses an endpoint that is shunned")
	}
	release()
	if b.Pick(upstream.Choice{}) != e {
		t.Error("a request loses the address when its route is removed")
	}
}
