package host

import (
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/localapi"
	"github.com/musterhq/muster/cmd/muster/internal/dev"
)

// devFlags select a dev cluster.
type devFlags struct{ name, dir string }

func (f *devFlags) add(c *cobra.Command) {
	c.Flags().StringVar(&f.name, "name", "dev", "`NAME` of the dev cluster; several can run at the same time")
	c.Flags().StringVar(&f.dir, "data-dir", "", "`DIR` in which the dev cluster stores its data (default: "+dev.DefaultRoot+"/NAME)")
}

func newDev() *cobra.Command {
	c := &cobra.Command{
		Use:   "dev",
		Short: "Run a multi-node development cluster on this machine",
		Long: `Run a multi-node development cluster on this machine. Each member (a server or a node)
runs real processes in its own network namespace with its own IP address, and each
node has its own containerd. You can kill, pause and disconnect members to test
failures.`,
		Example: `  # Start a cluster with 3 servers and 2 nodes
  muster dev up

  # Start a second cluster, and list all clusters
  muster dev up --name b --servers 1
  muster dev list

  # Simulate a power failure
  muster dev kill server1

  # Run a command on a member
  muster dev exec node1 -- ip route

  # Stop the cluster but keep its data, or delete it completely
  muster dev stop
  muster dev down`,
	}
	c.AddCommand(newDevUp(), newDevStop(), newDevDown(), newDevList(), newDevStatus(), newDevExec(), newDevEnter(), newDevBalancer())
	for _, f := range []struct {
		fault dev.Fault
		short string
		// also lists synonyms for which the command is suggested.
		also []string
	}{
		{dev.Kill, "Kill a member (node1) as in a power failure, or one of its processes (node1/agent)", nil},
		{dev.Start, "Restart a killed member or process", []string{"restart"}},
		{dev.Pause, "Freeze a member's processes", []string{"freeze"}},
		{dev.Resume, "Resume a paused member", []string{"continue", "unpause"}},
		{dev.Cut, "Disconnect a member from the network", []string{"disconnect"}},
		{dev.Heal, "Reconnect a member to the network", []string{"connect"}},
	} {
		command := newDevFault(f.fault, f.short)
		command.SuggestFor = f.also
		c.AddCommand(command)
	}
	return c
}

func newDevUp() *cobra.Command {
	var flags devFlags
	options := dev.Options{}
	c := &cobra.Command{
		Use:   "up",
		Short: "Start a cluster and wait until it is ready",
		Long: `Start a cluster and wait until it is ready. An existing cluster starts again with its
data if none of its members runs: after muster dev stop, after a reboot, or after you
killed every member.`,
		SuggestFor: []string{"create"},
		Args:       cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			options.Name, options.Dir, options.Out = flags.name, flags.dir, cmdline.Progress(c)
			return dev.Up(c.Context(), options)
		},
	}
	flags.add(c)
	c.Flags().IntVar(&options.Servers, "servers", 3, "number of servers, which must be odd")
	c.Flags().IntVar(&options.Nodes, "nodes", 2, "number of nodes")
	c.Flags().StringVar(&options.ResolvConf, "resolv-conf", "", "`FILE` to use as the nodes' /etc/resolv.conf (default: this machine's)")
	addChoiceFlags(c, &options.Networking)
	c.Flags().BoolVar(&options.Pool, "pool", false, "give LoadBalancer Services dedicated addresses (.200 to .250 of the cluster's network) instead of the nodes' addresses; new clusters only")
	addDisable(c, &options.Disable)
	c.Flags().StringArrayVar(&options.ServerFlags, "extra-server-flag", nil, "`FLAG` to pass to each server, such as --extra-server-flag=--backup-to=/srv/backups; can be repeated; new clusters only")
	c.Flags().StringArrayVar(&options.AgentFlags, "extra-agent-flag", nil, "`FLAG` to pass to each agent, such as --extra-agent-flag=--max-pods=20; can be repeated; new clusters only")
	c.Flags().DurationVar(&options.Timeout, "timeout", 2*time.Minute, "how long to wait for the cluster to become ready")
	return c
}

func newDevStop() *cobra.Command {
	var flags devFlags
	c := &cobra.Command{
		Use:   "stop",
		Short: "Stop a cluster and keep its data",
		Long: `Stop all processes of a cluster and keep its objects, images and volumes. Containers
are killed without a grace period. muster dev up starts the cluster again.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return cmdline.UsageError(errors.New("stop takes no arguments: choose a cluster with --name, or stop one member with `muster dev kill MEMBER`"))
			}
			return nil
		},
		RunE: func(c *cobra.Command, _ []string) error {
			return dev.Stop(flags.name, flags.dir, cmdline.Progress(c))
		},
	}
	flags.add(c)
	return c
}

func newDevList() *cobra.Command {
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "list",
		Short: "List the clusters on this machine",
		Long: `List the clusters on this machine. A cluster is running, stopped, or partial if only
some of its processes run. After a reboot, a cluster with a custom --data-dir is not
listed until you start it again.`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			clusters, err := dev.List()
			if err != nil {
				return err
			}
			return output.Print(c.OutOrStdout(), clusters, clusters.Print)
		},
	}
	output.Add(c)
	return c
}

func newDevDown() *cobra.Command {
	var flags devFlags
	confirm := cmdline.ConfirmFlags{TerminalOnly: true}
	c := &cobra.Command{
		Use:        "down",
		Short:      "Delete a cluster and all its data, in any state",
		SuggestFor: []string{"delete", "remove", "destroy"},
		Args:       cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return dev.Down(flags.name, flags.dir, cmdline.Progress(c), func(plan string) error { return confirm.AskAbout(c, plan) })
		},
	}
	flags.add(c)
	confirm.AddYes(c)
	return c
}

func newDevStatus() *cobra.Command {
	var flags devFlags
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:        "status",
		Short:      "Show the status of a cluster's members and processes",
		SuggestFor: []string{"ps"},
		Args:       cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			report, err := dev.Status(c.Context(), flags.name, flags.dir)
			if err != nil {
				return err
			}
			return output.Print(c.OutOrStdout(), report, report.Print)
		},
	}
	flags.add(c)
	output.Add(c)
	return c
}

func newDevFault(fault dev.Fault, short string) *cobra.Command {
	var flags devFlags
	c := &cobra.Command{
		Use:               string(fault) + " MEMBER",
		Short:             short,
		Args:              cmdline.ExactArgs(1),
		ValidArgsFunction: devMembers,
		RunE: func(c *cobra.Command, args []string) error {
			return dev.Do(c.Context(), flags.name, flags.dir, fault, args[0], c.ErrOrStderr())
		},
	}
	flags.add(c)
	return c
}

func newDevExec() *cobra.Command {
	var flags devFlags
	c := &cobra.Command{
		Use:               "exec MEMBER -- COMMAND [ARGUMENT...]",
		Short:             "Run a command in a member's network and mount namespaces",
		Args:              cmdline.MinArgs(2),
		ValidArgsFunction: devMembers,
		RunE: func(c *cobra.Command, args []string) error {
			if c.ArgsLenAtDash() < 0 && (cmdline.IsSet(c, cmdline.QuietFlag) || cmdline.IsSet(c, cmdline.VerboseFlag)) { // the flags may be meant for COMMAND
				return cmdline.UsageError(errors.New("write -- before the command: muster dev exec MEMBER -- COMMAND"))
			}
			return dev.Exec(flags.name, flags.dir, args[0], args[1:])
		},
		DisableFlagsInUseLine: true, // flags after -- belong to COMMAND
	}
	flags.add(c)
	c.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if len(c.Flags().Args()) > 1 {
			return cmdline.UsageError(fmt.Errorf("%w; if the flag belongs to the command, write -- before it: muster dev exec MEMBER -- COMMAND", err))
		}
		return cmdline.UnknownFlag(c, err)
	})
	return c
}

func newDevEnter() *cobra.Command {
	var cgroup, netns, mounts string
	c := &cobra.Command{
		Use:    "enter -- COMMAND [ARGUMENT...]",
		Short:  "Execute a command in a cgroup and namespaces",
		Hidden: true,
		Args:   cmdline.MinArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			return dev.Enter(cgroup, netns, mounts, args)
		},
	}
	c.Flags().StringVar(&cgroup, "cgroup", "", "path of the cgroup")
	c.Flags().StringVar(&netns, "netns", "", "path of the network namespace")
	c.Flags().StringVar(&mounts, "mounts", "", "path of the mount namespace")
	return c
}

func newDevBalancer() *cobra.Command {
	var listen string
	var servers []string
	var logs logFlags
	c := &cobra.Command{
		Use:    "balancer",
		Short:  "Forward TCP connections to one of several servers",
		Hidden: true,
		Args:   cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			logger, err := logs.logger(c)
			if err != nil {
				return err
			}
			lis, err := net.Listen("tcp", listen)
			if err != nil {
				return fmt.Errorf("balancer: %w", err)
			}
			return localapi.New(logger, func() []string { return servers }).Run(c.Context(), lis)
		},
	}
	c.Flags().StringVar(&listen, "listen", "", "address to listen on")
	c.Flags().StringSliceVar(&servers, "server", nil, "address of a server")
	logs.add(c)
	return c
}

// devMembers completes the first argument with the names of the members.
func devMembers(c *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
	if len(args) > 0 {
		return nil, cobra.ShellCompDirectiveNoFileComp
	}
	return dev.Members(c.Flag("name").Value.String(), c.Flag("data-dir").Value.String()), cobra.ShellCompDirectiveNoFileComp
}
