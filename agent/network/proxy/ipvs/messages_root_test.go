//go:build root && vm

package ipvs_test

import (
	"bufio"
	"fmt"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/proxy"
	"github.com/vishvananda/netlink"
)

// TestOneChangeCostsTheSame counts the packets that a change exchanges with the kernel, beside
// few services and beside many.
func TestOneChangeCostsTheSame(t *testing.T) {
	few, many := changeOne(t, 100), changeOne(t, 1000)
	t.Logf("one changed of 100 services: %d packets, of 1,000: %d", few, many)
	if few == 0 || few != many {
		t.Errorf("one changed of 100 services takes %d packets, of 1,000 %d", few, many)
	}
}

// changeOne takes an endpoint from one of so many services, and returns how many packets
// that took.
func changeOne(t *testing.T, services int) (packets int) {
	t.Helper()
	node := nettest.New(t, "node")
	node.Do(t, func() error {
		applier, err := newApplier()
		if err != nil {
			return err
		}
		rules := servicesOf3(services)
		if err := applier.Sync(t.Context(), rules); err != nil {
			return err
		}
		attrs := netlink.NewLinkAttrs()
		attrs.Name = "monitor"
		monitor := &netlink.GenericLink{LinkAttrs: attrs, LinkType: "nlmon"}
		if err := netlink.LinkAdd(monitor); err != nil {
			return fmt.Errorf("make a device that sees netlink messages: %w", err)
		}
		if err := netlink.LinkSetUp(monitor); err != nil {
			return err
		}
		before, err := received(attrs.Name)
		if err != nil {
			return err
		}
		changed := rules
		changed.Services = append([]proxy.Service(nil), rules.Services...)
		changed.Services[50].Endpoints = changed.Services[50].Endpoints[:2]
		if err := applier.Sync(t.Context(), changed); err != nil {
			return err
		}
		after, err := received(attrs.Name)
		packets = after - before
		return err
	})
	return packets
}

func servicesOf3(n int) proxy.Rules {
	rules := proxy.Rules{NodeAddresses: []netip.Addr{netip.MustParseAddr("192.168.77.1")},
		ClusterCIDR: netip.MustParsePrefix("10.244.0.0/16"), ServiceCIDR: netip.MustParsePrefix("10.96.0.0/12")}
	at, endpoint := netip.MustParseAddr("10.96.1.1"), netip.MustParseAddr("10.244.1.1")
	for i := range n {
		s := proxy.Service{Name: fmt.Sprintf("default/web-%d:", i), Protocol: proxy.TCP, ClusterIP: at, Port: 80}
		for range 3 {
			s.Endpoints = append(s.Endpoints, netip.AddrPortFrom(endpoint, 8080))
			endpoint = endpoint.Next()
		}
		rules.Services, at = append(rules.Services, s), at.Next()
	}
	return rules
}

// received reads how many packets a device of this thread's namespace has got. Asking the
// kernel by netlink would count, too.
func received(device string) (packets int, err error) {
	file, err := os.Open("/proc/thread-self/net/dev")
	if err != nil {
		return 0, err
	}
	defer func() { _ = file.Close() }()
	for lines := bufio.NewScanner(file); lines.Scan(); {
		if name, counts, ok := strings.Cut(strings.TrimSpace(lines.Text()), ":"); ok && name == device {
			var bytes int
			_, err := fmt.Sscan(counts, &bytes, &packets)
			return packets, err
		}
	}
	return 0, fmt.Errorf("no device %s", device)
}
