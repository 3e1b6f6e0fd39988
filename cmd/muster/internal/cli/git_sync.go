package cli

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/gitsource"
)

func newGitSync() *cobra.Command {
	var f gitFlags
	var options gitsource.SyncOptions
	c := &cobra.Command{
		Use:   "sync NAME",
		Short: "Deploy a source's newest commit now, and wait for the result",
		Long: `Poll a source's repository now, deploy the targets that have changed, and retry those that
have failed. The command fails unless all targets of the newest commit are deployed.

An unchanged target is applied again only if it has drifted: an object is missing, or a
workload's containers or volumes were changed. Content that was rolled back is not deployed
again. --force applies every target.`,
		Example: `  git push && muster git sync shop`,
		Args:    gitArguments(0),
		RunE: func(c *cobra.Command, args []string) error {
			return f.connect(c, func(ctx context.Context, client *gitsource.Client) error { return client.Sync(ctx, args[0], options) })
		},
	}
	f.add(c)
	f.addTimeout(c)
	c.Flags().BoolVar(&options.Force, "force", false, "also apply the targets that are unchanged or were rolled back, which overwrites manual changes")
	c.Flags().BoolVar(&options.Wait, "wait", true, "wait for the result of the deployment")
	return c
}

func newGitSuspend() *cobra.Command {
	var f gitFlags
	c := &cobra.Command{
		Use:   "suspend NAME",
		Short: "Stop deploying a source's commits and image updates",
		Long: `Stop deploying a source's commits and image updates, until you resume the source. The
application keeps running, and a rollout that has started continues.`,
		SuggestFor: []string{"pause", "stop"},
		Args:       gitArguments(0),
		RunE: func(c *cobra.Command, args []string) error {
			return f.connect(c, func(ctx context.Context, client *gitsource.Client) error { return client.Suspend(ctx, args[0]) })
		},
	}
	f.add(c)
	f.addTimeout(c)
	return c
}

func newGitResume() *cobra.Command {
	var f gitFlags
	c := &cobra.Command{
		Use:   "resume NAME",
		Short: "Deploy a suspended source's commits again",
		Long: `Deploy a suspended source's commits again, beginning with the newest commit. The command also
starts a runner that has 0 replicas, as after a restore that lacks a volume's data.`,
		SuggestFor: []string{"unpause", "start"},
		Args:       gitArguments(0),
		RunE: func(c *cobra.Command, args []string) error {
			return f.connect(c, func(ctx context.Context, client *gitsource.Client) error { return client.Resume(ctx, args[0]) })
		},
	}
	f.add(c)
	return c
}
