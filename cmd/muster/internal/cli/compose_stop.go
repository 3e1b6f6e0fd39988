package cli

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

const stopTimeoutHelp = "`SECONDS` after which containers are killed (default: each service's stop_grace_period)"

func addStopTimeout(c *cobra.Command, help string) { c.Flags().Uint32P("timeout", "t", 0, help) }

// stopTimeout returns the value of --timeout, or nil.
func stopTimeout(c *cobra.Command) *int64 {
	seconds, err := c.Flags().GetUint32("timeout")
	if err != nil || !c.Flags().Changed("timeout") {
		return nil
	}
	return new(int64(seconds))
}

func newComposeStop() *cobra.Command {
	var f composeFlags
	c := &cobra.Command{
		Use:   "stop [SERVICE...]",
		Short: "Stop a Compose project's services without removing them",
		Long: `Stop services, each after the services that depend on it. A stopped service keeps its
addresses, volumes, logs and exit code, and stays stopped until start, restart or up.
Unlike in Docker, files outside volumes are lost.`,
		RunE: func(c *cobra.Command, services []string) error {
			return f.deployed(c, func(ctx context.Context, client *compose.Client, file *compose.File) error {
				client.Grace = stopTimeout(c)
				return client.Stop(ctx, compose.Selection{File: file, Services: services})
			})
		},
	}
	addStopTimeout(c, stopTimeoutHelp)
	f.add(c)
	return c
}

func newComposeStart() *cobra.Command {
	var f composeFlags
	var options compose.StartOptions
	var seconds uint32
	c := &cobra.Command{
		Use:   "start [SERVICE...]",
		Short: "Start a Compose project's stopped services",
		Long: `Start the services that are stopped or have exited, after their dependencies. The services
first get the edited files of their mounts, secrets and configs. The command neither
creates services nor applies changes from the Compose file: up does both.`,
		RunE: func(c *cobra.Command, services []string) error {
			options.Services = services
			options.WaitTimeout = time.Duration(seconds) * time.Second
			f.warnOfUnreadFile(c)
			return f.deployed(c, func(ctx context.Context, client *compose.Client, file *compose.File) error {
				return client.Start(ctx, file, options)
			})
		},
	}
	c.Flags().BoolVar(&options.Wait, "wait", false, "wait until the services are healthy, running or completed")
	c.Flags().Uint32Var(&seconds, "wait-timeout", 0, "`SECONDS` to wait for the services; 0 disables the limit")
	addConflictFlags(c)
	f.add(c)
	return c
}

func newComposeKill() *cobra.Command {
	var f composeFlags
	var signal string
	c := &cobra.Command{
		Use:   "kill [SERVICE...]",
		Short: "Kill a Compose project's containers, or send them a signal",
		Long: `Send a signal to the main process of each running container, including those of run. A
service that exits as a result is stopped, whatever its restart policy. Unlike in Docker,
its files outside volumes are then lost.

Before any signal but KILL, TERM, INT and QUIT, the containers get the edited files of
their mounts, secrets and configs.`,
		Example: `  # Have nginx reload its configuration
  muster compose kill -s HUP proxy`,
		RunE: func(c *cobra.Command, services []string) error {
			name, known := dockercompat.ParseSignal(signal)
			if !known {
				return cmdline.UsageError(fmt.Errorf("--signal %s: use a name such as SIGHUP, or a number", signal))
			}
			if !compose.Stops(name) {
				f.warnOfUnreadFile(c)
			}
			return f.deployed(c, func(ctx context.Context, client *compose.Client, file *compose.File) error {
				orphans := len(services) == 0 && removesOrphans(c, file)
				return client.Kill(ctx, compose.Selection{File: file, Services: services, Orphans: orphans}, name)
			})
		},
	}
	c.Flags().StringVarP(&signal, "signal", "s", "SIGKILL", "`SIGNAL` to send, by name or number")
	c.Flags().Bool("remove-orphans", false,
		"include the services that are no longer in the Compose file (default: $COMPOSE_REMOVE_ORPHANS)")
	addConflictFlags(c)
	f.add(c)
	return c
}
