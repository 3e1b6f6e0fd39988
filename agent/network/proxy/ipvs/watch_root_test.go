//go:build root && vm

package ipvs_test

import (
	"context"
	"errors"
	"net/netip"
	"testing"

	kernel "github.com/moby/ipvs"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/ipvs"
	"github.com/musterhq/muster/agent/network/watch"
)

func TestDamageIsNoticed(t *testing.T) {
	vip := netip.MustParseAddr("10.96.7.7")
	rules := proxy.Rules{ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
		Services: []proxy.Service{{Name: "default/whoami:", Protocol: proxy.TCP, ClusterIP: vip,
			Port: 80, Endpoints: []netip.AddrPort{netip.MustParseAddrPort("10.244.1.2:8000")}}}}
	nettest.New(t, "node").Do(t, func() error {
		applier, err := newApplier()
		if err != nil {
			return err
		}
		handle, err := kernel.New("")
		if err != nil {
			return err
		}
		defer handle.Close()
		a := applier.(*ipvs.Applier)
		if err := errors.Join(a.Sync(t.Context(), rules), handle.Flush()); err != nil { // ipvsadm -C
			return err
		}
		ctx, cancel := context.WithCancel(t.Context())
		a.Poll(ctx, cancel)
		if empty, err := a.Empty(), a.Sync(t.Context(), rules); !empty || err != nil || a.Empty() {
			t.Errorf("empty before the repair: %v, and after it: %v; error: %v", empty, a.Empty(), err)
		}
		for address, want := range map[netip.Addr]bool{vip: true, vip.Next(): false} {
			if got := a.Affected(watch.Event{Kind: watch.AddressDeleted, Link: watch.Link{Name: podnetwork.ServicesDevice}, Address: address}); got != want {
				t.Errorf("the deletion of %s needs a repair: %v, want %v", address, got, want)
			}
		}
		return nil
	})
}
