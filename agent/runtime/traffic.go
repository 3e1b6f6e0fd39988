package runtime

import (
	"fmt"
	"net"

	"github.com/vishvananda/netlink"

	"github.com/musterhq/muster/internal/linux/netlist"
)

// Traffic has the counters of a network interface.
type Traffic struct {
	Interface string
	In, Out   Packets
}

// Packets has the counters of one direction.
type Packets struct{ Bytes, Packets, Errors, Dropped uint64 }

// TrafficOf reads the interface counters of a network namespace, except for loopback and the host ends of
// pods' veth pairs. A new netlink.Handle uses the caller's namespace.
func TrafficOf(namespace *netlink.Handle) ([]Traffic, error) {
	links, err := netlist.Whole(namespace.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list network interfaces: %w", err)
	}
	var out []Traffic
	for _, link := range links {
		a := link.Attrs()
		if a.Flags&net.FlagLoopback != 0 || a.Statistics == nil || (link.Type() == "veth" && a.MasterIndex != 0) {
			continue
		}
		out = append(out, Traffic{
			Interface: a.Name,
			In:        Packets{a.Statistics.RxBytes, a.Statistics.RxPackets, a.Statistics.RxErrors, a.Statistics.RxDropped},
			Out:       Packets{a.Statistics.TxBytes, a.Statistics.TxPackets, a.Statistics.TxErrors, a.Statistics.TxDropped},
		})
	}
	return out, nil
}
