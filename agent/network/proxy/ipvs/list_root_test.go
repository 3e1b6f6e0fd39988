//go:build root && !vm

package ipvs

import (
	"log/slog"
	"net/netip"
	"testing"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/nft"
	"github.com/musterhq/muster/agent/network/proxy"
)

// The table needs no IPVS, so Debian's nft can read it on any kernel.
func TestTableIsReadable(t *testing.T) {
	rules := proxy.Rules{ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
		Services: []proxy.Service{{Name: "default/whoami:", Protocol: proxy.TCP, ClusterIP: netip.MustParseAddr("10.96.7.7"), Port: 80, NodePort: 30080}},
		Guards: []proxy.Guard{{Protocol: proxy.TCP, Address: netip.MustParseAddrPort("192.0.2.1:80"),
			Sources: []netip.Prefix{netip.MustParsePrefix("198.51.100.0/24")}}}}
	node := nettest.New(t, "node")
	node.Do(t, func() error {
		table, err := nft.NewTable(proxy.Table, slog.New(slog.DiscardHandler), append(sets(), guard.Set())...)
		if err != nil {
			return err
		}
		holds := content(table, rules, nil)
		guard.AddTo(&holds, table, rules)
		return table.Apply(holds)
	})
	node.Ruleset(t)
}
