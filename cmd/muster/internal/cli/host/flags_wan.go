package host

import (
	"errors"
	"net/netip"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/internal/model/nodelink"
)

var tunnelModes = []string{nodelink.TunnelAuto, nodelink.TunnelAlways, nodelink.TunnelNever}

// addTunnelFlag adds the flag for nodes that accept no connections from the servers.
func addTunnelFlag(c *cobra.Command, config *node.Config) {
	c.Flags().StringVar(&config.Tunnel, "tunnel", nodelink.TunnelAuto,
		"`WHEN` the servers reach this node through connections that it opens: always, never, or auto, which means behind NAT if the overlay is wireguard")
	_ = c.RegisterFlagCompletionFunc("tunnel", cobra.FixedCompletions(tunnelModes, cobra.ShellCompDirectiveNoFileComp))
}

// addExternalIP adds the flag for a machine whose public address is on none of its interfaces.
func addExternalIP(c *cobra.Command, ip *netip.Addr) {
	c.Flags().Var((*externalIP)(ip), "external-ip", "public IP `ADDRESS` that forwards to this machine, such as a cloud's elastic IP; machines on other networks connect to it")
}

// externalIP is the value of --external-ip.
type externalIP netip.Addr

func (e *externalIP) Type() string { return "string" }

func (e *externalIP) String() string {
	if ip := netip.Addr(*e); ip.IsValid() {
		return ip.String()
	}
	return ""
}

func (e *externalIP) Set(text string) error {
	ip, err := netip.ParseAddr(text)
	if text != "" && (err != nil || !ip.IsGlobalUnicast() || ip.Zone() != "") {
		return errors.New("specify one IP address that other machines can reach, without a port")
	}
	*e = externalIP(ip.Unmap())
	return nil
}
