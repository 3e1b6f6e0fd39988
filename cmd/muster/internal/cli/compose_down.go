package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

func newComposeDown() *cobra.Command {
	var f composeFlags
	var options compose.DownOptions
	confirm := cmdline.ConfirmFlags{TerminalOnly: true}
	c := &cobra.Command{
		Use:   "down [SERVICE...]",
		Short: "Stop and remove a Compose project's services, and keep their data",
		Long: `Stop and remove the services of a Compose project, each after the services that depend on it.
The namespace and the volumes stay, so up continues with the same data.

--volumes also deletes the project's named and anonymous volumes, and asks first on a
terminal. It never deletes external volumes, or the volumes that hold bind mounts. The
data of local volumes goes to the trash, and the command prints how to restore it.`,
		RunE: func(c *cobra.Command, services []string) error {
			options.Confirm = func(plan compose.DownPlan) error {
				if len(plan.DeletedVolumes) == 0 && !confirm.DryRun {
					return nil
				}
				return confirm.AskAbout(c, plan.String())
			}
			return f.deployed(c, func(ctx context.Context, client *compose.Client, file *compose.File) error {
				options.Services = services
				options.RemoveOrphans = removesOrphans(c, file)
				client.Grace = stopTimeout(c)
				return client.Down(ctx, file, options)
			})
		},
	}
	c.Flags().BoolVarP(&options.Volumes, "volumes", "v", false, "also delete the project's volumes, with their data")
	c.Flags().Bool(cmdline.VerboseFlag, false, "print each API call with its server and duration") // This frees -v.
	addStopTimeout(c, stopTimeoutHelp)
	addRemoveOrphans(c, &options.RemoveOrphans)
	confirm.Add(c)
	f.add(c)
	cmdline.Advise(c, map[string]string{
		"--rmi": "nodes remove unused images automatically, and `muster image remove` removes built images",
	})
	return c
}

func newComposeRestart() *cobra.Command {
	var f composeFlags
	var noDeps bool
	c := &cobra.Command{
		Use:   "restart [SERVICE...]",
		Short: "Restart a Compose project's services",
		Long: `Restart services in the order of their dependencies. They first get the edited files of
their mounts, secrets and configs, but no changes from the Compose file.

A service that can be updated without downtime gets new pods, which lack its files
outside volumes. Other services, and all with --timeout, restart in their pods.

A service that has finished runs again only if you name it, or if the Compose file and the
active profiles enable it.`,
		RunE: func(c *cobra.Command, services []string) error {
			f.warnOfUnreadFile(c)
			return f.deployed(c, func(ctx context.Context, client *compose.Client, file *compose.File) error {
				client.Grace = stopTimeout(c)
				return client.Restart(ctx, file, services, !noDeps)
			})
		},
	}
	c.Flags().BoolVar(&noDeps, "no-deps", false, "do not restart the services that depend on the named services with restart: true")
	addConflictFlags(c)
	addStopTimeout(c, stopTimeoutHelp)
	f.add(c)
	return c
}

func newComposeRm() *cobra.Command {
	var f composeFlags
	var options compose.RemoveOptions
	var confirm cmdline.ConfirmFlags
	var force bool
	c := &cobra.Command{
		Use:   "rm [SERVICE...]",
		Short: "Remove a Compose project's stopped services",
		Long: `Remove the services that are stopped or have exited. Their volumes stay, so up continues with
the same data.`,
		RunE: func(c *cobra.Command, services []string) error {
			options.Confirm = func(plan compose.DownPlan) error {
				if force && !confirm.DryRun {
					return nil
				}
				return confirm.AskAbout(c, plan.String())
			}
			return f.deployed(c, func(ctx context.Context, client *compose.Client, file *compose.File) error {
				options.Selection = compose.Selection{File: file, Services: services}
				return client.Remove(ctx, options)
			})
		},
	}
	c.Flags().BoolVarP(&force, "force", "f", false, "do not ask for confirmation")
	c.Flags().BoolVarP(&options.Stop, "stop", "s", false, "also stop and remove the services that are running")
	c.Flags().BoolVarP(&options.Volumes, "volumes", "v", false, "also delete the services' anonymous volumes, with their data")
	c.Flags().Bool(cmdline.VerboseFlag, false, "print each API call with its server and duration") // This frees -v.
	confirm.Add(c)
	f.add(c)
	return c
}
