package announce

import (
	"errors"
	"net/netip"
	"testing"
	"time"
)

// full is a device that can join no more multicast groups.
type full struct{ protocol }

func (full) set([]netip.Addr) error { return errors.New("no buffer space") }

func TestAddressIsGivenUpWhenAnotherCannotBeAdded(t *testing.T) {
	gone, stays, added := netip.MustParseAddr("2001:db8::1"), netip.MustParseAddr("2001:db8::2"), netip.MustParseAddr("2001:db8::3")
	r := &responder{protocol: full{}, addresses: []netip.Addr{gone, stays}}
	n := Networks{devices: map[device]*responder{{}: r}}
	if _, err := n.on(device{}, []netip.Addr{stays, added}, time.Now().Add(time.Hour)); err == nil {
		t.Error("the error is lost")
	}
	if r.ours(gone) || !r.ours(stays) {
		t.Errorf("it answers for %v", r.addresses)
	}
}
