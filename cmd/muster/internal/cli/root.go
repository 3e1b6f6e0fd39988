// Package cli builds the muster command tree and defines the client commands, which work through the cluster's
// API or on files. See DESIGN.md for the layout.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/pod/podexec"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/notify"
	"github.com/musterhq/muster/internal/model/advice"
	"github.com/musterhq/muster/internal/process/logging"
	"github.com/musterhq/muster/internal/text/printable"
	"github.com/musterhq/muster/internal/version"
)

// Exit codes.
const (
	exitOK    = 0
	exitError = 1
	exitUsage = 2
)

// Main runs the command line on a new tree from Command, and returns the exit code. The first SIGINT or SIGTERM
// cancels the command; a second one terminates the process.
func Main(root *cobra.Command, args []string, stdout, stderr io.Writer) int {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, stop)
	root.SetArgs(canonicalArguments(root, ComposeArguments(root, args), stderr))
	root.SetOut(stdout)
	root.SetErr(stderr)
	cmdline.RejectUnknownShells(root)
	commandCtx, follower := cmdline.WithFollower(ctx)
	command, err := root.ExecuteContextC(commandCtx)
	defer follower.Finish(command)
	if !cmdline.IsUsage(err) && ctx.Err() == nil {
		defer printNextStep(command, stderr)
	}
	if err == nil {
		return exitOK
	}
	if status, ok := errors.AsType[podexec.ExitStatus](err); ok {
		return int(status)
	}
	_, _ = fmt.Fprintf(logging.AtLevel(stderr, slog.LevelError), "muster: %s\n", grpccall.Simplify(err.Error()))
	for _, line := range advice.FailureOf(err).Lines() {
		_, _ = fmt.Fprintln(stderr, printable.Escape(line))
	}
	notify.Failed(grpccall.Simplify(err.Error()))
	if cmdline.IsUsage(err) {
		if command.Name() == "help" { // the requested help topic does not exist
			command = root
		}
		_, _ = fmt.Fprintf(stderr, "See `%s --help`.\n", command.CommandPath())
		return exitUsage
	}
	return exitError
}

// Command returns the command tree. Cobra keeps every tree in memory until the process exits.
func Command() *cobra.Command {
	root := &cobra.Command{
		Use:   "muster",
		Short: "Run containers on a cluster of machines, with the Kubernetes API",
		Long: `Muster runs containers on a cluster of machines, with the Kubernetes API.
To start, run "muster machine init USER@HOST", or try "muster dev up" here.`,
		SilenceUsage:  true,
		SilenceErrors: true,
		Version:       version.Version,
	}
	root.AddCommand(newApply(), newCompose(), newGit(), newRollout(), newUndo(), newRestore(), newImage(), newIngress(), newTestCluster())
	root.AddCommand(newDashboard(), newAlerts(), newMachine(), newSettings(), newMember(), newNode(), newUpgrade(), newBackup(), newVolume())
	root.AddCommand(newKubeconfig(), newToken(), newCertificate(), newRotate(), newEncryption())
	root.AddCommand(newStatus(), newLogs(), newEvents(), newHistory(), newTop(), newQuery(), newExplain(), newVersion())
	for name, commands := range hostCommands() {
		find(root, name).AddCommand(commands...)
	}
	addNextSteps(root)
	organizeHelp(root)
	cmdline.RejectUnknownCommands(root)
	cmdline.AddVerbosityFlags(root)
	cmdline.RejectUnknownHelpTopics(root)
	completeNames(root)
	addAliases(root)
	return root
}

// Subtree returns a tree with only the command apply, backup, compose, explain, git, restore, undo or volume, and without shell
// completion. It is for tests that run thousands of commands in one process.
func Subtree(name string) *cobra.Command {
	constructors := map[string]func() *cobra.Command{
		"apply": newApply, "backup": newBackup, "compose": newCompose, "explain": newExplain, "git": newGit,
		"restore": newRestore, "undo": newUndo, "volume": newVolume,
	}
	root := &cobra.Command{Use: "muster", SilenceUsage: true, SilenceErrors: true}
	root.AddCommand(constructors[name]())
	return root
}

// withDefault returns a group that runs one of its subcommands if none is given.
func withDefault(newDefault func() *cobra.Command, group *cobra.Command) *cobra.Command {
	c := newDefault()
	c.Long = fmt.Sprintf("%s\n\nThe default subcommand is %s.", cmp.Or(group.Long, group.Short+"."), c.Name())
	c.Use, c.Short, c.Example, c.SuggestFor = group.Use, group.Short, group.Example, group.SuggestFor
	c.AddCommand(newDefault())
	return c
}

func newVersion() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print version information",
		Args:  cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			_, err := fmt.Fprintln(c.OutOrStdout(), version.String())
			return err
		},
	}
}

// RunsServer reports whether the arguments select a command that runs a server.
func RunsServer(root *cobra.Command, args []string) bool {
	c, _, err := root.Find(args)
	return err == nil && c.Annotations[cmdline.RunsServerAnnotation] != ""
}
