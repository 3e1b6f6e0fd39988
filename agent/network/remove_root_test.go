//go:build root

package network_test

import (
	"log/slog"
	"net/netip"
	"testing"

	kernel "github.com/google/nftables"

	"github.com/musterhq/muster/agent/network"
	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/nftables"
)

// Nothing of a node's rules is left when its network is removed, whatever the family.
func TestRemoveNetworkLeavesNoRules(t *testing.T) {
	nettest.New(t, "node").Do(t, func() error {
		for ipv6, services := range map[bool]string{false: "10.96.0.0/12", true: "fd00:10:96::/112"} {
			rules := proxy.Rules{ServiceCIDR: netip.MustParsePrefix(services), ClusterCIDR: netip.MustParsePrefix(services),
				Services: []proxy.Service{{Name: "a", Protocol: proxy.TCP, NodePort: 80}}}
			for _, make := range []func(nftables.Config) (proxy.Applier, error){nftables.New, nftables.NewHostPorts} {
				applier, err := make(nftables.Config{IPv6: ipv6, Logger: slog.New(slog.DiscardHandler)})
				if err != nil {
					return err
				}
				if err := applier.Sync(t.Context(), rules); err != nil {
					return err
				}
			}
		}
		if err := network.Remove(t.Context(), t.TempDir()); err != nil {
			return err
		}
		conn, err := kernel.New()
		if err != nil {
			return err
		}
		tables, err := conn.ListTables()
		for _, table := range tables {
			t.Errorf("table %s of family %d is left", table.Name, table.Family)
		}
		return err
	})
}
