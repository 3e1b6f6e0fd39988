package cli

import "github.com/spf13/cobra"

func newTestCluster() *cobra.Command { return linuxOnlyPlaceholder("test-cluster") }
