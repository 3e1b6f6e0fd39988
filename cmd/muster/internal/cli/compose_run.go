package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/compose-spec/compose-go/v2/dotenv"
	"github.com/compose-spec/compose-go/v2/format"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
)

// composeRunFlags are the flags of `muster compose run`.
type composeRunFlags struct {
	up       composeUpFlags
	options  compose.RunOptions
	terminal terminalFlags

	detach, servicePorts                      bool
	entrypoint, user, directory               string
	variables, variableFiles, labels, volumes []string
	ports, addCaps, dropCaps                  []string
}

func newComposeRun() *cobra.Command {
	var f composeRunFlags
	c := &cobra.Command{
		Use:   "run SERVICE [COMMAND [ARGUMENT...]]",
		Short: "Run a one-off command in a new container of a Compose service",
		Long: `Start the dependencies of a service or a job, run a command once in a new container, and exit
with the command's status. The container has the service's image, variables, volumes and
networks, but gets none of its traffic. The service itself is not started or updated.

While a database is running, its files are read-only for its one-off containers.

The first Ctrl-C goes to the command, and the second removes the container. After the verb,
-p means --publish, and -v means --volume.`,
		Example: `  muster compose run --rm web ./manage.py migrate
  muster compose run --rm db psql -h db -U postgres`,
		Args: cmdline.MinArgs(1),
		RunE: f.run,
	}
	flags := c.Flags()
	flags.BoolVarP(&f.detach, "detach", "d", false, "return when the container has started, and print the name of its pod")
	flags.BoolVar(&f.options.AutoRemove, "rm", false, "remove the container when it exits")
	flags.StringVar(&f.options.Name, "name", "", "`NAME` of the container's Job (default: SERVICE-run-RANDOM)")
	flags.StringVar(&f.entrypoint, "entrypoint", "", "`COMMAND` that replaces the service's entrypoint")
	flags.StringVarP(&f.user, "user", "u", "", "`USER[:GROUP]` that runs the command, by name or ID")
	flags.StringVarP(&f.directory, "workdir", "w", "", "working `DIRECTORY` of the command in the container")
	flags.StringArrayVarP(&f.variables, "env", "e", nil, "variable for the command, as `NAME=VALUE`, or NAME for its local value (repeatable)")
	flags.StringArrayVar(&f.variableFiles, "env-from-file", nil, "`FILE` with variables for the command (repeatable)")
	flags.StringArrayVarP(&f.labels, "label", "l", nil, "label of the container, as `NAME=VALUE` (repeatable)")
	flags.StringArrayVarP(&f.volumes, "volume", "v", nil, "additional mount, as `SOURCE:TARGET[:ro]` in a Compose file (repeatable)")
	flags.StringArrayVarP(&f.ports, "publish", "p", nil, "port to publish, as `[PUBLISHED:]TARGET` in a Compose file (repeatable)")
	flags.BoolVarP(&f.servicePorts, "service-ports", "P", false, "publish the service's ports for the container")
	flags.BoolVar(&f.options.UseAliases, "use-aliases", false, "give the container the service's network aliases")
	flags.StringArrayVar(&f.addCaps, "cap-add", nil, "Linux `CAPABILITY` to add (repeatable)")
	flags.StringArrayVar(&f.dropCaps, "cap-drop", nil, "Linux `CAPABILITY` to drop (repeatable)")
	flags.Bool(cmdline.VerboseFlag, false, "print each API call with its server and duration")
	f.terminal.add(c)
	f.addUpFlags(c)
	f.up.add(c)
	return c
}

// addUpFlags adds the flags of up that also apply to a run.
func (f *composeRunFlags) addUpFlags(c *cobra.Command) {
	var up cobra.Command
	f.up.addCreateFlags(&up)
	for name := range strings.FieldsSeq(`build builder quiet-build pull quiet-pull no-deps remove-orphans
		skip node docker-volumes ignore-local-changes prefer-local-changes`) {
		c.Flags().AddFlag(up.Flags().Lookup(name))
	}
}

func (f *composeRunFlags) run(c *cobra.Command, args []string) error {
	if err := f.up.validate(); err != nil {
		return err
	}
	file, err := f.up.load(c, args[:1])
	if err != nil {
		return err
	}
	if _, err := (compose.Selection{File: file, Services: args[:1]}).Names(); err != nil {
		return err
	}
	if err := f.up.complete(c, file, args); err != nil {
		return err
	}
	streams := f.terminal.streams(c)
	o := &f.options
	o.Up = f.up.UpOptions
	o.Attached = !f.detach
	o.Attach = func(ctx context.Context, container podexec.Container) error { return container.Attach(ctx, streams) }
	o.Config = file.Services[args[0]]
	o.Config.Tty = streams.TTY
	o.Config.StdinOpen = streams.In != nil
	err = errors.Join(f.setProcess(c, args[1:]), f.setVariables(file), f.setLabels(), f.setPorts(), f.setVolumes())
	if err != nil {
		return cmdline.UsageError(err)
	}
	return f.up.connect(c, file.Name, func(ctx context.Context, client *compose.Client) error {
		signals := make(chan os.Signal, 2)
		signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
		defer signal.Stop(signals)
		o.Signals = signals
		o.Out = c.OutOrStdout()
		return client.Run(ctx, *file, *o)
	})
}

func (f *composeRunFlags) setProcess(c *cobra.Command, command []string) error {
	config := &f.options.Config
	config.User = cmp.Or(f.user, config.User)
	config.WorkingDir = cmp.Or(f.directory, config.WorkingDir)
	config.CapAdd = slices.DeleteFunc(slices.Concat(config.CapAdd, f.addCaps), func(name string) bool {
		return slices.Contains(f.dropCaps, name)
	})
	config.CapDrop = slices.DeleteFunc(slices.Clone(config.CapDrop), func(name string) bool { return slices.Contains(f.addCaps, name) })
	config.CapDrop = append(config.CapDrop, f.dropCaps...)
	if len(command) > 0 {
		config.Command = command
	}
	if !c.Flags().Changed("entrypoint") {
		return nil
	}
	config.Command = command
	if err := config.Entrypoint.DecodeMapstructure(f.entrypoint); err != nil {
		return fmt.Errorf("--entrypoint: %w", err)
	}
	return nil
}

// setVariables prefers --env to the files, and an earlier file to a later file.
func (f *composeRunFlags) setVariables(file *compose.File) error {
	given := types.NewMappingWithEquals(f.variables).Resolve(file.Environment.Resolve).ToMapping()
	for _, name := range f.variableFiles {
		values, err := dotenv.ReadWithLookup(given.Resolve, name)
		if err != nil {
			return fmt.Errorf("--env-from-file: %w", err)
		}
		given = given.Merge(values)
	}
	config := &f.options.Config
	config.Environment = types.MappingWithEquals{}.OverrideBy(config.Environment).OverrideBy(given.ToMappingWithEquals())
	return nil
}

func (f *composeRunFlags) setLabels() error {
	config := &f.options.Config
	config.Labels = maps.Clone(config.Labels)
	for _, label := range f.labels {
		name, value, ok := strings.Cut(label, "=")
		if !ok {
			return fmt.Errorf("--label %s: use NAME=VALUE", label)
		}
		config.Labels = config.Labels.Add(name, value)
	}
	return nil
}

func (f *composeRunFlags) setPorts() error {
	config := &f.options.Config
	if !f.servicePorts {
		config.Ports = nil
	} else if len(f.ports) > 0 {
		return errors.New("--service-ports cannot be combined with --publish")
	}
	for _, entry := range f.ports {
		ports, err := types.ParsePortConfig(entry)
		if err != nil {
			return fmt.Errorf("--publish %s: %w (for the project's name, put -p before run)", entry, err)
		}
		config.Ports = append(config.Ports, ports...)
	}
	return nil
}

func (f *composeRunFlags) setVolumes() error {
	for _, entry := range f.volumes {
		volume, err := format.ParseVolume(entry)
		if err != nil {
			return fmt.Errorf("--volume %s: %w", entry, err)
		}
		f.options.Volumes = append(f.options.Volumes, volume)
	}
	return nil
}
