package host

import "github.com/spf13/cobra"

// addServerMetricsFlag adds the flag that limits or disables a server's metrics history.
func addServerMetricsFlag(c *cobra.Command, mebibytes *uint32) {
	c.Flags().Uint32Var(mebibytes, "server-metrics-history-size", 512,
		"disk space in `MiB` for the server's history of object, control plane and summary metrics; 0 deletes that history, and disables it and the Prometheus API on this server")
}
