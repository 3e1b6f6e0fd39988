package cli

import (
	"errors"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
)

func newMemberReplace() *cobra.Command {
	var flags accessFlags
	confirm := cmdline.ConfirmFlags{TerminalOnly: true, Insist: true}
	c := &cobra.Command{
		Use:   "replace OLD [NEW]",
		Short: "Replace a running or failed server with a new one",
		Long: `Replace a running or failed server. The command prints the command line that starts
the new server, waits for it to join, and shows how many failures the cluster then
tolerates.

A running server stays until the new server has caught up and is a voter, so the
number of voters never drops. It then transfers leadership and exits.

An unreachable server is removed first, which cannot reduce availability. The new
server can then reuse its name. If the old machine was also a node, run
kubectl delete node first.

A server that is waiting for a third server is also removed first. Otherwise both it
and the new server would become voters, and the cluster would end up with two voters.

NEW names a server that has already joined, such as a waiting second server. If you
interrupt the command, the cluster keeps working; run the command again to finish.`,
		Example: `  muster member replace server2

  # Replace the only voter with the waiting second server
  muster member replace server1 server2`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 || len(args) > 2 {
				return cmdline.ExactArgs(1)(c, args)
			}
			return nil
		},
		RunE: func(c *cobra.Command, args []string) error {
			client, conn, err := flags.members()
			if err != nil {
				return err
			}
			defer conn.Close()
			r := memberclient.Replacement{Client: client, Old: args[0], Out: c.OutOrStdout(), DryRun: confirm.DryRun}
			r.Confirm = func() error { return confirm.Ask(c) }
			if len(args) == 2 {
				r.New = args[1]
			}
			if err = r.Run(c.Context()); errors.Is(err, memberclient.ErrSameServer) {
				return cmdline.UsageError(err)
			}
			return err
		},
	}
	flags.Add(c)
	confirm.Add(c)
	return c
}
