package cli

import (
	"cmp"
	"context"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

// composeBuildFlags are the flags of `muster compose build`.
type composeBuildFlags struct {
	composeFlags
	options                         compose.BuildOptions
	arguments, ssh                  []string
	noCache, pull, withDependencies bool
}

func newComposeBuild() *cobra.Command {
	var f composeBuildFlags
	c := &cobra.Command{
		Use:   "build [SERVICE...]",
		Short: "Build the images of a Compose project, and upload them to the cluster",
		Long: `Build the images of a Compose project for the nodes' architecture, and upload them to the
cluster. The services keep running their old images until the next up.`,
		RunE: f.run,
	}
	flags := c.Flags()
	flags.StringArrayVar(&f.arguments, "build-arg", nil, "build argument, as `NAME=VALUE`, or NAME for its local value (repeatable)")
	flags.StringArrayVar(&f.ssh, "ssh", nil, "SSH key for the builds, as `ID=PATH`, or default for your SSH agent (repeatable)")
	flags.BoolVar(&f.noCache, "no-cache", false, "do not use the build cache")
	flags.BoolVar(&f.pull, "pull", false, "pull the current versions of the base images")
	flags.BoolVar(&f.options.Push, "push", false, "also push each image that has a name to its own registry")
	flags.BoolVar(&f.withDependencies, "with-dependencies", false, "also build the dependencies of the named services")
	flags.StringVar((*string)(&f.options.Builder), "builder", "",
		"`PROGRAM` that builds images: docker, podman or buildah (default: the first that is installed)")
	f.add(c)
	acceptFlags(c, "parallel", "compress", "force-rm")
	cmdline.Advise(c, map[string]string{
		"--check --print --provenance --sbom -m --memory": "use `docker compose build` with this flag; the next up deploys its images",
	})
	return c
}

func (f *composeBuildFlags) run(c *cobra.Command, services []string) error {
	if err := cmdline.OneOf("builder", cmp.Or(string(f.options.Builder), "docker"), "docker", "podman", "buildah"); err != nil {
		return err
	}
	sel, err := f.loadSelection(c, services, f.withDependencies)
	if err != nil {
		return err
	}
	for _, s := range sel.File.AllServices() {
		if s.Build != nil {
			f.override(s.Build, sel.File.Environment)
		}
	}
	f.options.Quiet = cmdline.IsSet(c, cmdline.QuietFlag)
	return f.connect(c, sel.File.Name, func(ctx context.Context, client *compose.Client) error {
		return client.BuildImages(ctx, sel, f.options)
	})
}

func (f *composeBuildFlags) override(build *types.BuildConfig, environment types.Mapping) {
	given := types.NewMappingWithEquals(f.arguments).Resolve(environment.Resolve)
	build.Args = types.MappingWithEquals{}.OverrideBy(build.Args).OverrideBy(given)
	build.NoCache = build.NoCache || f.noCache
	build.Pull = build.Pull || f.pull
	for _, key := range f.ssh {
		id, path, _ := strings.Cut(key, "=")
		build.SSH = append(build.SSH, types.SSHKey{ID: cmp.Or(id, "default"), Path: path})
	}
}

// loadSelection reads the project for a command that acts on the file's services.
func (f *composeFlags) loadSelection(c *cobra.Command, services []string, withDependencies bool) (compose.Selection, error) {
	file, err := f.load(c, services)
	sel := compose.Selection{File: file, Services: services}
	if withDependencies {
		sel.With = compose.Dependencies
	}
	return sel, err
}
