package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

func newComposeFailover() *cobra.Command {
	var f composeFlags
	var confirm cmdline.ConfirmFlags
	var options compose.FailoverOptions
	c := &cobra.Command{
		Use:        "failover",
		SuggestFor: []string{"promote"},
		Short:      "Start a Compose project on its volumes' standbys after a node failure",
		Long: `Promote the standby of each volume of the project whose node is not Ready or has lost the
data, and wait until the services have started on the standbys' nodes. To request standbys,
set x-muster.standby to true in the Compose file, at the top level or in a volume.

The writes since a standby's last update are lost. As "muster volume promote" does, the
command shows that time, and asks you to confirm that the failed node is powered off.
With --from and a healthy node, the volumes move instead, and no write is lost.

You need permission to get, list and patch PersistentVolumes, and to list nodes.`,
		Example: `  # Show which writes would be lost
  muster compose failover --dry-run

  muster compose failover

  # Rehearse a failover, or move the project before maintenance
  muster compose failover --from node1`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			options.Out = c.OutOrStdout()
			options.DryRun = confirm.DryRun
			options.Confirm = func() error { return confirm.Ask(c) }
			return f.deployed(c, func(ctx context.Context, client *compose.Client, _ *compose.File) error {
				return client.Failover(ctx, options)
			})
		},
	}
	c.Flags().StringVar(&options.From, "from", "", "`NAME` of the node that the volumes leave, even if it is healthy (default: the failed nodes)")
	confirm.Add(c)
	c.Flags().Lookup("yes").Usage = "accept the loss of recent writes, and confirm that the nodes that are not Ready are powered off"
	f.add(c)
	return c
}
