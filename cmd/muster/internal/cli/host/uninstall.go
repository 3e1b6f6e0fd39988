package host

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/cmd/muster/internal/host/uninstall"
)

func newUninstall() *cobra.Command {
	var confirm cmdline.ConfirmFlags
	var options uninstall.Options
	var dataDir, containerd string
	c := &cobra.Command{
		Use:        "uninstall",
		SuggestFor: []string{"remove", "purge", "destroy"},
		Short:      "Remove all of Muster's pods, network settings and data from this machine",
		Long: `Remove everything that Muster created on this machine: pods with their containers and
images, the pod network, Service rules, firewall rules, mounts, cgroups, logs and the
data directory.
Persistent volume data stays on disk unless you add --volumes. The command first shows
what it will remove, and asks for confirmation.

The command does not contact the cluster, so it works even if the cluster is gone. To
remove a machine from a running cluster, use ` + "`muster leave`" + ` instead. After either
command, the machine can create or join a cluster again. The muster binary, containerd
and /etc/muster are not removed.

If the command is interrupted, run it again to finish.`,
		Example: `  # Show what would be removed
  sudo muster uninstall --dry-run

  sudo muster uninstall

  # Skip the confirmation, for scripts
  sudo muster uninstall --yes`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := node.CheckRoot(); err != nil {
				return errors.New("uninstalling requires root: try with sudo")
			}
			machine, err := uninstall.Find(c.Context(), dataDir, containerd)
			if err != nil {
				return err
			}
			out := c.OutOrStdout()
			if machine.Empty() {
				_, err := fmt.Fprintf(out, "Nothing to remove in %s.\n", machine.DataDir)
				return err
			}
			steps := machine.Plan(options)
			printRemoval(out, machine.Consequences(options), steps)
			if confirm.DryRun {
				return nil
			}
			if err := machine.Check(); err != nil {
				return err
			}
			if err := confirm.Ask(c); err != nil {
				return err
			}
			return runUninstall(c, machine, steps, options.KeepData)
		},
	}
	f := c.Flags()
	f.StringVar(&dataDir, "data-dir", uninstall.DefaultDataDir, "data directory of the server, the node or both")
	f.StringVar(&containerd, "containerd", "", "`PATH` of the containerd socket (default: the socket that the node used)")
	f.BoolVar(&options.KeepData, "keep-data", false, "keep the data directory, so that Muster resumes from it at the next start")
	f.BoolVar(&options.Volumes, "volumes", false, "also delete the data of persistent volumes")
	f.BoolVar(&options.WithoutContainerd, "without-containerd", false, "skip removing containers and images; use this if containerd is permanently gone")
	confirm.Add(c)
	return c
}

func runUninstall(c *cobra.Command, machine uninstall.Machine, steps []uninstall.Step, keepsData bool) error {
	if err := machine.Run(c.Context(), c.OutOrStdout(), steps); err != nil {
		return err
	}
	done := "Done."
	if !keepsData && machine.DataDir == uninstall.DefaultDataDir {
		done += leftoverTokenNote(serviceConfig)
	}
	_, err := fmt.Fprintln(c.OutOrStdout(), done)
	return err
}

// leftoverTokenNote returns a warning if the configuration file still has a join token.
func leftoverTokenNote(path string) string {
	entries, _ := readConfig(path)
	if !slices.ContainsFunc(entries, func(e configEntry) bool { return e.name == "join" || e.name == "join-file" }) {
		return ""
	}
	return fmt.Sprintf(" %s still contains a join token, so the service would try to rejoin the same cluster. To create a new cluster, remove the `join` line.", path)
}

// printRemoval prints the consequences of a removal, and then its steps.
func printRemoval(out io.Writer, consequences []string, steps []uninstall.Step) {
	for _, text := range consequences {
		_, _ = fmt.Fprintf(out, "%s\n\n", text)
	}
	_, _ = fmt.Fprintln(out, "This will:")
	for _, step := range steps {
		_, _ = fmt.Fprintf(out, "  - %s\n", strings.ReplaceAll(step.What, "\n", "\n    "))
	}
}
