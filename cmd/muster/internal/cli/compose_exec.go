package cli

import (
	"context"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
)

func addIndexFlag(c *cobra.Command, to *int) {
	c.Flags().IntVar(to, "index", 0, "`NUMBER` of a service's replica, as in its name PROJECT-SERVICE-NUMBER")
}

// terminalFlags connect a command in a container with the user.
type terminalFlags struct{ noTTY, tty, interactive bool }

func (f *terminalFlags) add(c *cobra.Command) {
	flags := c.Flags()
	flags.BoolVarP(&f.noTTY, "no-tty", "T", false, "do not give the command a terminal")
	flags.BoolVar(&f.noTTY, "no-TTY", false, "the former name of --no-tty in Docker Compose")
	flags.BoolVarP(&f.tty, "tty", "t", true, "accepted for compatibility with Docker Compose")
	flags.BoolVarP(&f.interactive, "interactive", "i", true, "pass standard input to the command")
	_ = flags.MarkHidden("no-TTY") // cannot fail: the flag exists
	_ = flags.MarkHidden("tty")    // cannot fail: the flag exists
}

func (f *terminalFlags) streams(c *cobra.Command) podexec.Streams {
	streams := podexec.Streams{Out: c.OutOrStdout(), Err: c.Root().ErrOrStderr()}
	if f.interactive {
		streams.In = c.InOrStdin()
		streams.TTY = f.tty && !f.noTTY && cmdline.IsTerminal(streams.In) && cmdline.IsTerminal(streams.Out)
	}
	return streams
}

func newComposeExec() *cobra.Command {
	var f composeFlags
	var options podexec.Options
	var variables []string
	var index int
	var terminal terminalFlags
	c := &cobra.Command{
		Use:   "exec SERVICE COMMAND [ARGUMENT...]",
		Short: "Run a command in a container of a Compose service",
		Long: `Run a command in a container of a Compose service, and exit with the command's status. The
command gets a terminal if standard input and output are terminals.

To run the command as another user than the container's, you need the permission to
create pods in the namespace, and Pod Security must admit the pod with that user.`,
		Example: `  muster compose exec db psql -U postgres
  muster compose exec -T db pg_dump -U postgres shop > shop.sql`,
		Args: cmdline.MinArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			command := args[1:]
			if command[0] == "--" && len(command) > 1 {
				command = command[1:]
			}
			for _, variable := range variables {
				if value, isSet := os.LookupEnv(variable); isSet {
					options.Env = append(options.Env, variable+"="+value)
				} else if strings.Contains(variable, "=") {
					options.Env = append(options.Env, variable)
				}
			}
			terminal.interactive = terminal.interactive && !options.Detach
			return f.deployed(c, func(ctx context.Context, client *compose.Client, _ *compose.File) error {
				containers, err := client.RunningContainers(ctx, args[0], index, true)
				if err != nil {
					return err
				}
				return containers[0].Run(ctx, options.Request(command), terminal.streams(c))
			})
		},
	}
	flags := c.Flags()
	terminal.add(c)
	flags.BoolVarP(&options.Detach, "detach", "d", false, "run the command in the background, and discard its output")
	flags.StringArrayVarP(&variables, "env", "e", nil,
		"variable for the command, as `NAME=VALUE`, or NAME for its local value (repeatable)")
	flags.StringVarP(&options.Directory, "workdir", "w", "", "working `DIRECTORY` of the command in the container")
	flags.StringVarP(&options.User, "user", "u", "", "`USER[:GROUP]` that runs the command, by name or ID")
	addIndexFlag(c, &index)
	f.add(c)
	cmdline.Advise(c, map[string]string{
		"--privileged": "a command has its container's privileges: set privileged: true on the service, or use kubectl debug",
	})
	return c
}
