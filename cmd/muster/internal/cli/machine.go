package cli

import (
	"cmp"

	"github.com/spf13/cobra"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/machine"
)

const aboutMachines = `

MACHINE is an SSH destination: USER@HOST, ssh://USER@HOST:PORT or an alias. The command
runs your ssh, so your configuration, agent and jump hosts apply. The user must be root,
or be allowed to use sudo. After commas, you can add a machine's role, name, address
and configuration keys, as in pi@kitchen,role=node,name=kitchen,max-pods=20.

The command inspects all machines before it changes any, and ends when all are Ready.
After an error or an interruption, run the same command again to continue.

Repeating the command also repairs machines. It starts a stopped service, and renews an
expired or revoked node. A reinstalled machine rejoins under its name, and its volumes
come from their standbys or from the newest backup.`

func newMachine() *cobra.Command {
	c := withDefault(newMachineList, &cobra.Command{Use: "machine", SuggestFor: []string{"ssh"}, Short: "Create a cluster, and manage its machines over SSH"})
	c.AddCommand(newMachineInit(), newMachineAdd(), newMachineReplace(), newMachineRemove(), newMachineDoctor(), newMachineLogs())
	return c
}

func newMachineInit() *cobra.Command {
	var flags machineFlags
	var restore initRestoreFlags
	var path string
	c := &cobra.Command{
		Use:   "init MACHINE...",
		Short: "Install Muster over SSH, and create a cluster",
		Long: `Install Muster over SSH, create a cluster on the first machine, and join the others.
The cluster is added to your kubeconfig, and becomes the current context.

The pod network is encrypted with WireGuard. On a network that you trust, --set
overlay=vxlan needs less CPU time.` + aboutMachines,
		Example: `  muster machine init root@203.0.113.5 --from build/packages

  # Three servers and a node
  muster machine init admin@first admin@second admin@third pi@kitchen,role=node`,
		Args: cmdline.MinArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			config, err := flags.complete(c, args)
			if err != nil {
				return err
			}
			return restore.init(c, config, cmp.Or(path, clientcmd.NewDefaultClientConfigLoadingRules().GetDefaultFilename()))
		},
	}
	flags.add(c, machine.Both)
	restore.add(c)
	c.Flags().StringVar(&path, "kubeconfig", "", "kubeconfig `FILE` to add the cluster to; other clusters in the file are kept (default: $KUBECONFIG, then ~/.kube/config)")
	return c
}

func newMachineAdd() *cobra.Command {
	var flags machineFlags
	var cluster cmdline.AccessFlags
	c := &cobra.Command{
		Use:        "add MACHINE...",
		SuggestFor: []string{"join"},
		Short:      "Install Muster over SSH, and join machines to the cluster",
		Long: `Install Muster over SSH, and join machines to the cluster of your current context. The
release files must have the cluster's version. Each machine gets a join token that is
valid for five minutes, and is revoked after use. If this computer cannot reach the
API, the command tunnels through SSH.` + aboutMachines,
		Example: `  muster machine add pi@kitchen admin@office --from build/packages

  # Two more servers, which also run pods
  muster machine add admin@second admin@third --role both`,
		Args: cmdline.MinArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			config, err := flags.complete(c, args)
			if err != nil {
				return err
			}
			access, err := cluster.Load()
			if err != nil {
				return err
			}
			return machine.Add(c.Context(), config, access)
		},
	}
	flags.add(c, machine.Node)
	cluster.Add(c)
	flags.addVia(c)
	return c
}
