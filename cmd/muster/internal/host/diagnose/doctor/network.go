package doctor

import (
	"context"
	"fmt"

	"github.com/musterhq/muster/agent/network/podnetwork"
	"github.com/musterhq/muster/cmd/muster/internal/identity/provision"
	"github.com/musterhq/muster/internal/model/nodelink"
)

// openPorts lists the ports used between the cluster's machines.
var openPorts = fmt.Sprintf("TCP 6442-6446, 7946, 7947 and 10250; UDP %d, %d, 7946 and 7947, and with the overlay vxlan %d (vxlan-port)",
	nodelink.RelayPort, nodelink.WireGuardPort, podnetwork.VXLANPort)

func readPath(context.Context) (podnetwork.Path, error) {
	ip, err := provision.HostAddress("node-ip", "", provision.AddressHints{})
	if six, err6 := provision.HostAddress("node-ip", "", provision.AddressHints{IPv6: true}); err != nil && err6 == nil {
		ip, err = six, nil // a machine without IPv4
	}
	if err != nil {
		// An existing node's overlay interface also identifies the path.
		path, errPath := podnetwork.FindPath(ip)
		if errPath != nil {
			return path, err
		}
		return path, nil
	}
	return podnetwork.FindPath(ip)
}

func evaluatePath(p podnetwork.Path) Finding {
	switch {
	case p.Overlay > p.Room && p.Overlay != podnetwork.LeastMTU: // WireGuard fragments to provide the MTU that IPv6 needs.
		return Finding{Status: Failed, Detail: fmt.Sprintf("Pods send packets of %d bytes, but %s can carry only %d: large packets are dropped.", p.Overlay, p.Device, p.Room),
			Remedy: "Restart the agent: it reads the MTU from the network interface."}
	case p.Room < podnetwork.LeastMTU:
		return Finding{Status: Warning, Detail: fmt.Sprintf("The MTU of %s is %d, which leaves %d for pods.", p.Device, p.MTU, p.Room),
			Remedy: fmt.Sprintf("IPv4 works, but IPv6 and some QUIC clients do not. For those, raise it to %d or more, if the network allows.", podnetwork.LeastMTU+p.MTU-p.Room)}
	case p.Overlay != 0 && p.Overlay < p.Room:
		return passed(fmt.Sprintf("The MTU of %s is %d, which leaves %d for pods. They use %d.", p.Device, p.MTU, p.Room, p.Overlay))
	}
	return passed(fmt.Sprintf("The MTU of %s is %d, which leaves %d for pods.", p.Device, p.MTU, p.Room))
}
