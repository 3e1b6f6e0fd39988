package host

import (
	"fmt"

	"github.com/spf13/cobra"

	agentnode "github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/internal/process/badflag"
)

// addAllocatableFlags adds kubelet's flags that limit what pods can request of a node.
func addAllocatableFlags(c *cobra.Command, config *node.Config) {
	f := c.Flags()
	f.StringToStringVar(&config.Reserved.System, "system-reserved", nil,
		"`RESOURCES` (cpu, memory, ephemeral-storage) to reserve for the operating system, such as cpu=200m,memory=512Mi; replaces the default of --kube-reserved")
	f.StringToStringVar(&config.Reserved.Kube, "kube-reserved", nil,
		"`RESOURCES` (cpu, memory, ephemeral-storage) to reserve for Muster and containerd, such as cpu=200m,memory=512Mi (default for a new node: 10% of cpu and of memory, up to 100m and 1Gi)")
	f.IntVar(&config.MaxPods, "max-pods", agentnode.DefaultMaxPods, "maximum number of pods on the node; also limited by the size of its pod CIDR")
}

func checkAllocatable(config *node.Config) error {
	if _, err := config.Reserved.Sum(); err != nil {
		return cmdline.UsageError(fmt.Errorf("--%w", err))
	}
	if config.MaxPods < 1 {
		return cmdline.UsageError(badflag.Errorf("max-pods", "--max-pods must be at least 1"))
	}
	return nil
}
