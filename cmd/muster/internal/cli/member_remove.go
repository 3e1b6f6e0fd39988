package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

func newMemberRemove() *cobra.Command {
	var flags accessFlags
	confirm := cmdline.ConfirmFlags{TerminalOnly: true, Insist: true}
	c := &cobra.Command{
		Use:        "remove NAME",
		SuggestFor: []string{"delete", "rm"},
		Short:      "Permanently remove a server from the cluster",
		Long: `Permanently remove a server, so that it no longer counts toward quorum.

The command shows how many server failures the cluster tolerates before and after. On
a terminal, it asks for confirmation. A removal that would cause loss of quorum is
rejected.

A running server transfers leadership and exits. A removed server, or one whose data
was lost or damaged, can rejoin with an empty data directory and a new token, even
under the same name. If the machine was also a node and lost that data too, run
kubectl delete node first.

To replace the server with another machine, see ` + "`muster member replace --help`" + `.`,
		Example: `  muster member remove server2

  # Show the effect on quorum without removing the server
  muster member remove server2 --dry-run`,
		Args: cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			client, conn, err := flags.members()
			if err != nil {
				return err
			}
			defer conn.Close()
			removal, err := client.PlanRemoval(c.Context(), args[0])
			if err != nil {
				return err
			}
			out := c.OutOrStdout()
			_, _ = fmt.Fprintln(out, removal)
			if err := confirm.AskAbout(c, "This permanently removes server "+args[0]+" from the cluster."); err != nil {
				return err
			}
			if err := client.Remove(c.Context(), args[0]); err != nil {
				return err
			}
			_, err = fmt.Fprintf(out, "server %s removed\n", args[0])
			return err
		},
	}
	flags.Add(c)
	confirm.Add(c)
	return c
}
