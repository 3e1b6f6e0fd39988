//go:build root

package flows

import (
	"errors"
	"net/netip"
	"slices"
	"testing"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/network/nettest"
)

var (
	one = netip.MustParseAddrPort("10.244.1.2:8080")
	two = netip.MustParseAddrPort("10.244.2.2:8080")
	vip = netip.MustParseAddrPort("10.96.0.7:80")
)

// track creates the entry of an established connection from a client's port to vip, which is forwarded to an endpoint.
func track(port uint16, endpoint netip.AddrPort) error {
	client := netip.MustParseAddr("192.0.2.1").AsSlice()
	return netlink.ConntrackCreate(netlink.ConntrackTable, unix.AF_INET, &netlink.ConntrackFlow{
		FamilyType: unix.AF_INET, TimeOut: 300, ProtoInfo: &netlink.ProtoInfoTCP{State: nl.TCP_CONNTRACK_ESTABLISHED},
		Forward: netlink.IPTuple{Protocol: unix.IPPROTO_TCP, SrcIP: client, SrcPort: port, DstIP: vip.Addr().AsSlice(), DstPort: vip.Port()},
		Reverse: netlink.IPTuple{Protocol: unix.IPPROTO_TCP, SrcIP: endpoint.Addr().AsSlice(), SrcPort: endpoint.Port(), DstIP: client, DstPort: port},
	})
}

func TestDeletionSparesOtherEndpoints(t *testing.T) {
	for name, remove := range map[string]func() error{
		"a pod is removed": func() error { return errors.Join(track(2000, two), new(Pods).Delete(one.Addr())) },
		"the port is reused after the table was read": func() (err error) {
			deleted := Delete(unix.AF_INET, func(*netlink.ConntrackFlow) bool {
				err = errors.Join(netlink.ConntrackTableFlush(netlink.ConntrackTable), track(1000, two))
				return true
			})
			return errors.Join(err, deleted)
		},
	} {
		var left []string
		nettest.New(t, "node").Do(t, func() error {
			if err := errors.Join(track(1000, one), remove()); err != nil {
				return err
			}
			flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, unix.AF_INET)
			for _, flow := range flows {
				left = append(left, flow.Reverse.SrcIP.String())
			}
			return err
		})
		if !slices.Equal(left, []string{two.Addr().String()}) {
			t.Errorf("%s: connections to %v are left, want one to %s", name, left, two.Addr())
		}
	}
}
