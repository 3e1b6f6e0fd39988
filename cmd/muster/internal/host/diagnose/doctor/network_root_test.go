//go:build root

package doctor

import (
	"net/netip"
	"testing"

	"github.com/musterhq/muster/agent/network/nettest"
)

func TestPathOfMachineWithoutIPv4(t *testing.T) {
	machine, other := nettest.New(t, "machine"), nettest.New(t, "other")
	nettest.Veth(t, machine, "eth0", other, "eth0")
	machine.AddAddress(t, "eth0", netip.MustParsePrefix("fd77::1/64"))
	machine.Do(t, func() error {
		path, err := readPath(t.Context())
		if err == nil && (path.Device != "eth0" || path.Room != 1430) {
			t.Errorf("%s leaves %d for pods, want eth0 and 1430", path.Device, path.Room)
		}
		return err
	})
}
