package cli

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/machine"
)

const aboutDeadMachines = `

If the cluster cannot reach the machine either, its volumes continue from their standbys
or from the newest backup. If a volume has neither, the command names the volume and
changes nothing, unless you add --accept-data-loss. Power such a machine off first.

After an error or an interruption, run the same command again to continue.`

func newMachineRemove() *cobra.Command {
	var flags machineFlags
	var cluster cmdline.AccessFlags
	c := &cobra.Command{
		Use:        "remove MACHINE...",
		SuggestFor: []string{"delete", "leave"},
		Short:      "Remove running or dead machines from the cluster, and uninstall them",
		Long: `Remove machines from the cluster. MACHINE is a name in the cluster or an SSH destination.

The command shows its plan and asks for confirmation. It moves local volumes and standbys
to other nodes, drains the node, waits until the other servers have all images, and
removes the server. It then runs muster uninstall over SSH, revokes the node's identity
and deletes the Node. The package and volume snapshots stay on the machine, and its
configuration stays as /etc/muster/muster.yaml.removed. A removal that would cause loss
of quorum is rejected.` + aboutDeadMachines,
		Example: `  muster machine remove third --dry-run
  muster machine remove third pi@kitchen`,
		Args: cmdline.MinArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			config, err := flags.complete(c, nil)
			if err != nil {
				return err
			}
			access, err := cluster.Load()
			if err != nil {
				return err
			}
			return machine.Remove(c.Context(), config, access, args)
		},
	}
	flags.config.Timeout = defaultMachineTimeout
	flags.addLogin(c)
	flags.addDeparture(c, "timeout")
	cluster.Add(c)
	return c
}

func newMachineReplace() *cobra.Command {
	var flags machineFlags
	var cluster cmdline.AccessFlags
	c := &cobra.Command{
		Use:   "replace OLD NEW",
		Short: "Replace a running or dead machine with a new machine",
		Long: `Replace the machine OLD, which is a name in the cluster or an SSH destination, with the
machine at the SSH destination NEW. OLD may be the only server.

NEW gets OLD's role, labels and taints. If SSH reaches OLD, NEW also gets OLD's keys in
/etc/muster/muster.yaml and the files that they name, except for OLD's name and addresses.
NEW joins first, and receives OLD's volumes. OLD is then removed and uninstalled, as with
muster machine remove.` + aboutDeadMachines,
		Example: `  muster machine replace second admin@fourth

  # Choose the new machine's name
  muster machine replace kitchen pi@192.168.1.20,name=hall`,
		Args: cmdline.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			config, err := flags.complete(c, args[1:])
			if err != nil {
				return err
			}
			access, err := cluster.Load()
			if err != nil {
				return err
			}
			return machine.Replace(c.Context(), config, access, args[0])
		},
	}
	flags.add(c, "the role of OLD")
	flags.addDeparture(c, "drain-timeout")
	cluster.Add(c)
	return c
}

// addDeparture adds the flags of the commands that remove a machine.
func (m *machineFlags) addDeparture(c *cobra.Command, timeoutFlag string) {
	f := c.Flags()
	f.DurationVar(&m.config.Drain.Timeout, timeoutFlag, 5*time.Minute, "how long to wait for the pods of a removed node to terminate")
	f.BoolVar(&m.config.Drain.Force, "force", false, "remove the machine even if pods remain after --"+timeoutFlag+", ignoring PodDisruptionBudgets, or if a server lacks images")
	m.addVia(c)
}
