package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/memberclient"
	"github.com/musterhq/muster/internal/membership/quorum"
)

func newMemberPromote() *cobra.Command {
	var flags accessFlags
	confirm := cmdline.ConfirmFlags{TerminalOnly: true, Insist: true}
	c := &cobra.Command{
		Use:   "promote NAME",
		Short: "Make a second server a voter without waiting for a third",
		Long: `Make a second server a voter without waiting for a third server.

Every write is then stored on both servers before it is acknowledged, so losing one
machine loses no data. However, the cluster then needs both servers for quorum. If
either is down, reads and writes fail until it returns, or until you run
` + "`muster server recover`" + ` on the other.`,
		Example: `  muster member promote server2`,
		Args:    cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			client, conn, err := flags.members()
			if err != nil {
				return err
			}
			defer conn.Close()
			response, err := memberclient.List(c.Context(), client.ClusterServiceClient, true)
			if err != nil {
				return err
			}
			out := c.OutOrStdout()
			for _, m := range response.GetMembers() {
				if m.GetId() == args[0] && m.GetVoter() {
					_, err := fmt.Fprintf(out, "server %s is already a voter\n", args[0])
					return err
				}
			}
			now := quorum.Of(response.GetMembers())
			_, _ = fmt.Fprintf(out, "Currently, %s.\nWith %s, %s.\n", now, args[0], quorum.Voters{All: now.All + 1, Silent: now.Silent})
			if err := confirm.Ask(c); err != nil {
				return err
			}
			if err := client.Promote(c.Context(), args[0]); err != nil {
				return err
			}
			_, err = fmt.Fprintf(out, "server %s is now a voter\n", args[0])
			return err
		},
	}
	flags.Add(c)
	confirm.Add(c)
	return c
}
