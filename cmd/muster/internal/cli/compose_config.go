package cli

import (
	"cmp"
	"errors"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/config"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

// composeConfigFlags are the flags of `muster compose config`.
type composeConfigFlags struct {
	composeFlags
	config.Options
	output string
}

func newComposeConfig() *cobra.Command {
	var f composeConfigFlags
	c := &cobra.Command{
		Use:   "config [SERVICE...]",
		Short: "Print a Compose project as one merged and interpolated file",
		Long: `Print a Compose project as one merged and interpolated file. The command needs no cluster.
With --quiet, it only checks that the files are valid Compose. To check that Muster supports
their settings, use muster compose convert --quiet.`,
		RunE: f.run,
	}
	flags := c.Flags()
	for _, list := range config.Lists() {
		flags.Bool(list, false, "list only the project's "+list)
	}
	flags.StringVar(&f.Format, "format", "", "`FORMAT` of the output: yaml or json (default: yaml)")
	flags.StringVarP(&f.output, "output", "o", "", "`FILE` to write instead of standard output")
	flags.BoolVar(&f.NoInterpolate, "no-interpolate", false, "do not replace variables, and print all services")
	flags.BoolVar(&f.NoNormalize, "no-normalize", false, "do not add defaults, such as the network default")
	flags.BoolVar(&f.NoConsistency, "no-consistency", false, "do not check references, such as those to volumes")
	flags.BoolVar(&f.NoPathResolution, "no-path-resolution", false, "do not make relative paths absolute")
	flags.BoolVar(&f.NoEnvResolution, "no-env-resolution", false, "do not merge env_file into environment")
	flags.BoolVar(&f.AllResources, "all-resources", false, "include the volumes, networks, secrets and configs that no service uses")
	flags.BoolVar(&f.ResolveDigests, "resolve-image-digests", false, "add the digest that each image has in its own registry")
	flags.BoolVar(&f.LockDigests, "lock-image-digests", false, "print an override file with the digests of the images")
	f.addProject(c)
	cmdline.Advise(c, map[string]string{"--hash": "`muster compose up --dry-run` shows which services would change"})
	return c
}

func (f *composeConfigFlags) run(c *cobra.Command, services []string) error {
	if err := cmdline.OneOf("format", cmp.Or(f.Format, "yaml"), "yaml", "json"); err != nil {
		return err
	}
	if f.NoInterpolate && (f.ResolveDigests || f.LockDigests) {
		return cmdline.UsageError(errors.New("digests need the images' names: omit --no-interpolate"))
	}
	lists := slices.DeleteFunc(config.Lists(), func(list string) bool { return !cmdline.IsSet(c, list) })
	f.List = cmp.Or(lists...)
	f.Project = f.project
	f.Project.Services = services
	f.Project.Stdin = cmdline.Stdin(c)
	text, warnings, err := config.Render(c.Context(), f.Options)
	for _, warning := range warnings {
		c.Root().PrintErrln("Warning:", warning)
	}
	if err != nil || cmdline.IsSet(c, cmdline.QuietFlag) {
		return err
	}
	if f.output != "" {
		return os.WriteFile(f.output, text, 0o666)
	}
	_, err = c.OutOrStdout().Write(text)
	return err
}
