//go:build root && !vm

// Needs Debian's nft, which the machine of the ipvs tests does not have.

package nftables_test

import (
	"log/slog"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/musterhq/muster/agent/network/proxy/nftables"
)

// TestTableIsReadable wants that an administrator can read the table with nft.
func TestTableIsReadable(t *testing.T) {
	node := nettest.New(t, "node")
	rules := proxy.Rules{NodeAddresses: []netip.Addr{netip.MustParseAddr("192.168.77.1")},
		ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12"),
		Services: []proxy.Service{{Name: "default/whoami:", Protocol: proxy.TCP, ClusterIP: netip.MustParseAddr("10.96.7.7"),
			Port: 80, NodePort: 30080,
			Endpoints: []netip.AddrPort{netip.MustParseAddrPort("10.244.1.2:8000"), netip.MustParseAddrPort("10.244.2.2:8000")}}}}
	sticky := rules.Services[0]
	sticky.Port, sticky.NodePort, sticky.Affinity = 81, 30081, time.Hour
	rules.Services = append(rules.Services, sticky)
	all := proxy.Service{Name: "default/whoami:*", Protocol: proxy.AnyProtocol, ClusterIP: sticky.ClusterIP, Inside: true,
		Endpoints: []netip.AddrPort{netip.MustParseAddrPort("10.244.1.2:0")}}
	stickyAll := all
	stickyAll.ClusterIP, stickyAll.Affinity = all.ClusterIP.Next(), time.Hour
	rules.Services = append(rules.Services, all, stickyAll)
	rules.Sources = []proxy.SourceAddress{{Pod: netip.MustParseAddr("10.244.1.2"), ClusterIP: all.ClusterIP, Local: true}}
	node.Do(t, func() error {
		a, err := nftables.New(nftables.Config{Logger: slog.New(slog.DiscardHandler)})
		if err != nil {
			return err
		}
		return a.Sync(t.Context(), rules)
	})
	listed := node.Ruleset(t)
	for _, want := range []string{
		"10.96.7.7 . tcp . 80 : goto cluster-2",
		"10.96.7.7 . tcp . 81 : goto cluster-2-",
		"-sticky-3600",
		"goto all-ports-1-",
		"update @clients { ip saddr . ip daddr . meta l4proto . th dport timeout 1h : meta priority }",
		"tcp . 30080 : goto node-2",
		"10.244.1.2 . 8000",
		"ip saddr . ip daddr @hairpin masquerade fully-random",
		"numgen inc mod 2",
		"ip daddr @destinations snat to ip saddr map @sources",
	} {
		if !strings.Contains(listed, want) {
			t.Errorf("nft does not list %q in:\n%s", want, listed)
		}
	}
}
