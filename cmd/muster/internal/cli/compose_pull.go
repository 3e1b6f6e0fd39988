package cli

import (
	"cmp"
	"context"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

func newComposePull() *cobra.Command {
	var f composeFlags
	var options compose.PullOptions
	var withDependencies bool
	c := &cobra.Command{
		Use:   "pull [SERVICE...]",
		Short: "Pull the current images of a Compose project's services",
		Long: `Look up the current image of each service's tag, and have the service's node pull it. The
services keep running their old images. The next up updates those whose image has changed.`,
		Example: `  muster compose pull && muster compose up`,
		RunE: func(c *cobra.Command, services []string) error {
			if err := cmdline.OneOf("policy", cmp.Or(options.Policy, "always"), "always", "missing"); err != nil {
				return err
			}
			sel, err := f.loadSelection(c, services, withDependencies)
			if err != nil {
				return err
			}
			return f.connect(c, sel.File.Name, func(ctx context.Context, client *compose.Client) error {
				return client.PullImages(ctx, sel, options)
			})
		},
	}
	flags := c.Flags()
	flags.BoolVar(&options.IgnoreBuildable, "ignore-buildable", false, "skip the images that the project builds")
	flags.BoolVar(&options.IgnoreFailures, "ignore-pull-failures", false, "only warn about images that cannot be pulled")
	flags.BoolVar(&withDependencies, "include-deps", false, "also pull the images of the named services' dependencies")
	flags.StringVar(&options.Policy, "policy", "", "`POLICY` for images: always or missing (default: each service's pull_policy, then always)")
	f.add(c)
	acceptFlags(c, "parallel", "no-parallel")
	return c
}
