package host

import "github.com/spf13/cobra"

// addSeccompFlag adds the kubelet's flag to a server, which passes it on to all nodes.
func addSeccompFlag(c *cobra.Command, disabled *bool) {
	flag := c.Flags().VarPF((*negated)(disabled), "seccomp-default", "",
		"give containers without a seccompProfile the profile RuntimeDefault; with false, all nodes start such containers unconfined; use the same value on all servers")
	flag.NoOptDefVal = "true"
}
