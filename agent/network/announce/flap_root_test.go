//go:build root

package announce

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/network/nettest"
	"github.com/musterhq/muster/agent/network/watch"
	"github.com/musterhq/muster/internal/testing/poll"
)

// The interface loses its address, and returns with another MAC address long before the next periodic scan.
func TestAddressReturnsWithItsInterface(t *testing.T) {
	address := netip.MustParseAddr("192.168.77.200")
	node, client := nettest.New(t, "node"), nettest.New(t, "client")
	nettest.Switch(t, map[*nettest.Namespace]netip.Prefix{
		node: netip.MustParsePrefix("192.168.77.1/24"), client: netip.MustParsePrefix("192.168.77.9/24"),
	})
	wire := &Networks{ScanInterval: time.Hour}
	defer node.Do(t, wire.Close)
	answerAfter := func(script string) (problems []Problem) {
		node.Shell(t, script)
		node.Do(t, func() (err error) {
			repairErr := wire.repair()
			problems, err = wire.Answer([]netip.Addr{address}, time.Now().Add(time.Hour))
			return errors.Join(repairErr, err)
		})
		return problems
	}
	answerAfter("true")
	client.Shell(t, "ip neighbour replace 192.168.77.200 dev eth0 lladdr 02:00:00:00:00:01 nud stale")

	if problems := answerAfter("ip address flush dev eth0"); len(problems) > 0 {
		t.Errorf("a short loss is reported: %v", problems)
	}
	const mac = "02:00:00:00:00:02"
	answerAfter("ip link set eth0 address " + mac + "; ip address add 192.168.77.1/24 dev eth0")
	err := poll.Until(t.Context(), func() error {
		if cached := client.Shell(t, "ip neighbour show 192.168.77.200"); !strings.Contains(cached, mac) {
			return fmt.Errorf("the client has cached %s", cached)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}

	wire.placed[address] = time.Now().Add(-lossDelay)
	if problems := answerAfter("ip address flush dev eth0"); len(problems) != 1 {
		t.Errorf("a lasting loss is reported as %v", problems)
	}
}

func TestOnlyTheHostsAddressesCauseAScan(t *testing.T) {
	for link, want := range map[string]bool{"eth0": true, "muster-ipvs": false} {
		added := watch.Event{Kind: watch.AddressAdded, Link: watch.Link{Name: link}, Address: netip.MustParseAddr("192.168.77.1")}
		if got := needsRepair(added); got != want {
			t.Errorf("an address on %s causes a scan: %t", link, got)
		}
	}
}
