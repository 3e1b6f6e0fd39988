package host

import (
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
)

// addEvictionFlags adds kubelet's flags for node-pressure eviction.
func addEvictionFlags(c *cobra.Command, s *pressure.Settings) {
	f := c.Flags()
	f.StringSliceVar(&s.Hard, "eviction-hard", nil,
		"`THRESHOLDS` that trigger immediate pod eviction, such as memory.available<500Mi,nodefs.available<5%; 0% disables a threshold, and omitted signals keep kubelet's defaults, but at most 25% for memory")
	f.StringSliceVar(&s.Soft, "eviction-soft", nil, "`THRESHOLDS` that trigger pod eviction after --eviction-soft-grace-period, such as memory.available<1Gi")
	f.StringToStringVar(&s.SoftGracePeriod, "eviction-soft-grace-period", nil, "grace `PERIODS` for which each --eviction-soft threshold must be exceeded before pods are evicted, such as memory.available=1m30s")
	f.IntVar(&s.MaxPodGracePeriod, "eviction-max-pod-grace-period", 0, "maximum termination grace period in `SECONDS` for pods evicted by --eviction-soft; a negative value uses each pod's own grace period")
	f.StringToStringVar(&s.MinimumReclaim, "eviction-minimum-reclaim", nil, "`AMOUNTS` to reclaim beyond the threshold during an eviction, such as nodefs.available=1Gi")
	f.DurationVar(&s.TransitionPeriod, "eviction-pressure-transition-period", pressure.DefaultTransitionPeriod, "how long a node keeps a pressure condition, and accepts no new pods, after the pressure ends")
}

// evictionSettings returns the thresholds in the service's configuration file. It returns the defaults for another
// data directory than the service's, and for a file that is unreadable or invalid.
func evictionSettings(dataDir, configFile string) pressure.Settings {
	if dir, err := filepath.Abs(dataDir); err != nil || dir != datadir.Default {
		return pressure.Settings{}
	}
	var settings pressure.Settings
	service := &cobra.Command{}
	addEvictionFlags(service, &settings)
	if err := inherit(service, configFile, "eviction-hard", "eviction-soft", "eviction-soft-grace-period"); err != nil {
		return pressure.Settings{}
	}
	return settings
}
