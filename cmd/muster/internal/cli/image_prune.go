package cli

import (
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func newImagePrune() *cobra.Command {
	var flags accessFlags
	var all bool
	confirm := cmdline.ConfirmFlags{TerminalOnly: true}
	c := &cobra.Command{
		Use:   "prune",
		Short: "Remove unused images from the built-in registry",
		Long: `Remove the images that nothing needs from the built-in registry, and free their disk
space on all servers. The servers also do this automatically.

An image stays if it has a tag, or if a pod, a workload, a revision, a retained backup
or ` + "`muster undo`" + ` needs it. The generated tags of Compose builds do not count. An unused
image that was pushed by digest stays for seven days, and the ten newest builds of a
service for six hours.`,
		Example: `  muster image prune --dry-run
  muster image prune`,
		SuggestFor: []string{"gc", "clean"},
		Args:       cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if all && !confirm.DryRun {
				if err := confirm.AskAbout(c, "This also removes unused images that were just pushed. A push in progress can fail."); err != nil {
					return err
				}
			}
			access, client, err := flags.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			targets, err := image.UserTargets(c.Context(), clusterv1.NewClusterServiceClient(client.Conn()), access)
			if err != nil {
				return err
			}
			pruned, err := image.Servers(targets).Prune(c.Context(), all, confirm.DryRun)
			if err != nil {
				return err
			}
			return pruned.Print(c.OutOrStdout(), confirm.DryRun)
		},
	}
	flags.Add(c)
	confirm.Add(c)
	c.Flags().BoolVar(&all, "all", false, "also remove unused images during their grace period, and the layers of unfinished pushes after a minute")
	return c
}
