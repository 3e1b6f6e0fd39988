package network

import (
	"os"

	"github.com/musterhq/muster/agent/network/wireguard"
	"github.com/musterhq/muster/internal/model/clusternetwork"
)

// ChooseOverlay returns the overlay of the agent with this DataDir, whose own flag has a value or is empty.
//
// A node that has run without WireGuard and cannot run it keeps VXLAN, and reports that. The agent of a new node fails instead.
func ChooseOverlay(traffic clusternetwork.Traffic, flag, dataDir string) string {
	chosen := traffic.OverlayOf(flag)
	if chosen != clusternetwork.OverlayWireGuard || flag == chosen || traffic.Encrypted {
		return chosen
	}
	_, err := os.Stat(networkDir(dataDir))
	hasRunPlain := err == nil && !wireguard.HasKey(networkDir(dataDir))
	if hasRunPlain && wireguard.CheckAvailable() != nil {
		return clusternetwork.OverlayVXLAN
	}
	return chosen
}

// traffic returns what the servers have last said about pod traffic.
func (c *Config) traffic() clusternetwork.Traffic {
	if c.Options.Traffic == nil {
		return clusternetwork.Traffic{}
	}
	return c.Options.Traffic()
}
