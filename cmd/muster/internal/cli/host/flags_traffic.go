package host

import (
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/musterhq/muster/internal/model/clusternetwork"
	"github.com/musterhq/muster/internal/model/settings"
)

const aboutOverlays = "wireguard, which is encrypted and works across NAT; vxlan; or routes, if all nodes are on one network segment"

// addTrafficFlags adds a server's flags for pod traffic. The server reads them as cluster settings.
func addTrafficFlags(c *cobra.Command) {
	overlay := settings.Defaults()[settings.Overlay]
	addOverlayFlag(c, &overlay, "`MODE` of the pod network between all nodes: "+aboutOverlays)
	c.Flags().String(settings.TrustedNetworks, "",
		"`CIDRS` outside the cluster whose hosts may connect to pod IPs and cluster IPs through a route, separated by commas")
	acceptList(c.Flags(), settings.TrustedNetworks)
	checkAsSetting(c.Flags().Lookup(settings.TrustedNetworks))
}

func addOverlayFlag(c *cobra.Command, overlay *string, usage string) {
	c.Flags().StringVar(overlay, settings.Overlay, *overlay, usage)
	checkAsSetting(c.Flags().Lookup(settings.Overlay))
	_ = c.RegisterFlagCompletionFunc(settings.Overlay, cobra.FixedCompletions(clusternetwork.Overlays(), cobra.ShellCompDirectiveNoFileComp))
}

// chosenOverlay returns the overlay that the command line or the configuration file has set, or "".
func chosenOverlay(c *cobra.Command) string {
	if flag := c.Flags().Lookup(settings.Overlay); flag.Changed {
		return flag.Value.String()
	}
	return ""
}

// checkAsSetting makes a flag reject the values that the cluster setting with its name rejects.
func checkAsSetting(flag *pflag.Flag) {
	key, _ := settings.Lookup(flag.Name)
	flag.Value = settingValue{flag.Value, key}
}

type settingValue struct {
	pflag.Value
	key settings.Key
}

// Set implements pflag.Value.
func (v settingValue) Set(text string) error {
	if err := v.key.Check(text); err != nil {
		return err
	}
	return v.Value.Set(text)
}
