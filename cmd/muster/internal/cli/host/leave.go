package host

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/cmd/muster/internal/host/leave"
	"github.com/musterhq/muster/cmd/muster/internal/host/uninstall"
	"github.com/musterhq/muster/sdk"
)

// defaultDrainTimeout is how long pods have to terminate by default.
const defaultDrainTimeout = 5 * time.Minute

type leaveFlags struct {
	confirm                     cmdline.ConfirmFlags
	access                      cmdline.AccessFlags
	dataDir                     string
	limit                       time.Duration
	force, volumes, moveVolumes bool
}

func newLeave() *cobra.Command {
	f := &leaveFlags{}
	c := &cobra.Command{
		Use:   "leave",
		Short: "Drain this machine and remove it from its cluster",
		Long: `Remove this machine from its cluster. The command moves the node's local volumes to
other nodes without losing a write. It drains the node, respecting PodDisruptionBudgets,
removes the server from the Raft members, and deletes the Node. It then cleans up the
machine as ` + "`muster uninstall`" + ` does. Volume data that does not move stays on disk unless
you add --volumes. Afterwards, the machine can join this or another cluster with a new
token.

The command first shows the effect on pods and on quorum, and asks for confirmation.
If it is interrupted, run it again to finish. It needs an administrator's kubeconfig only
to move the volumes of a machine without a server.

If the cluster no longer exists, or this is its only server, use ` + "`muster uninstall`" + `.
To remove a failed server, run ` + "`muster member remove`" + ` on another machine.`,
		Example: `  # Show what would happen
  sudo muster leave --dry-run

  sudo muster leave`,
		Args: cmdline.NoArgs,
		RunE: f.run,
	}
	c.Flags().StringVar(&f.dataDir, "data-dir", uninstall.DefaultDataDir, "data directory of the server, the node or both")
	c.Flags().DurationVar(&f.limit, "timeout", defaultDrainTimeout, "how long to wait for pods to terminate")
	c.Flags().BoolVar(&f.force, "force", false, "delete the pods that remain after --timeout, ignoring PodDisruptionBudgets")
	c.Flags().BoolVar(&f.volumes, "volumes", false, "also delete the data of persistent volumes")
	c.Flags().BoolVar(&f.moveVolumes, "move-volumes", true,
		"first move the node's local volumes to other nodes, and stop if one cannot move; with false, the cluster loses the volumes; --timeout does not limit the moves")
	f.access.Add(c)
	f.confirm.Add(c)
	return c
}

func (f *leaveFlags) run(c *cobra.Command, _ []string) error {
	if err := node.CheckRoot(); err != nil {
		return errors.New("leaving a cluster requires root: try with sudo")
	}
	machine, err := uninstall.Find(c.Context(), f.dataDir, "")
	if err != nil {
		return err
	}
	if len(machine.Members) == 0 {
		return fmt.Errorf("%s is not the data directory of a cluster member: check --data-dir, or run `muster uninstall` to remove any leftovers", machine.DataDir)
	}
	departure, err := leave.Prepare(c.Context(), machine)
	if err != nil {
		return err
	}
	defer departure.Close()
	if err := departure.Check(); err != nil {
		return err
	}
	staying := machine.VolumesStay(f.volumes)
	// A node with only standbys leaves without a kubeconfig, because other nodes get new standbys.
	if f.moveVolumes && (departure.HasVolumes() || c.Flags().Changed("move-volumes")) {
		if len(staying) > 0 && !f.volumes {
			staying = []string{"Data that does not move, such as snapshots, stays in " + machine.Node.VolumesDir() + "; add --volumes to delete it."}
		}
		if err := departure.MoveVolumes(c.Context(), func() (*sdk.Client, error) {
			_, client, err := f.access.Connect()
			return client, err
		}); err != nil {
			return err
		}
	}
	first := departure.First(c.OutOrStdout(), f.limit, f.force)
	rest := machine.Plan(uninstall.Options{EndProcesses: true, Volumes: f.volumes, Stopped: departure.Then(c.OutOrStdout())})
	printRemoval(c.OutOrStdout(), slices.Concat(departure.Consequences(), staying), slices.Concat(first, rest))
	if err := f.confirm.Ask(c); err != nil {
		return err
	}
	for _, step := range first {
		_, _ = fmt.Fprintln(c.OutOrStdout(), step.What)
		if err := step.Do(c.Context()); err != nil {
			return err
		}
	}
	return runUninstall(c, machine, rest, false)
}
