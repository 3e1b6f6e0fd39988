package host

import "github.com/spf13/cobra"

// addNodeMetricsFlag adds the flag that limits or disables a node's metrics history.
func addNodeMetricsFlag(c *cobra.Command, mebibytes *uint32) {
	c.Flags().Uint32Var(mebibytes, "node-metrics-history-size", 512,
		"disk space in `MiB` for the metrics history of this node and its pods; 0 disables and deletes that history")
}
