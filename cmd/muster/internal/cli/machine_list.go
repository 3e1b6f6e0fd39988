package cli

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/machine/inventory"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
)

func newMachineList() *cobra.Command {
	var flags cmdline.AccessFlags
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "list",
		Short: "List the machines with their roles, state and SSH destinations",
		Long: `List the cluster's servers and nodes. The columns include:

  ROLE       server, node, or both
  RAFT       a server's Raft role: leader, voter, non-voter or waiting
  STATE      ready, or what is wrong, such as unreachable or disk-pressure
  SSH        the destination that your kubeconfig remembers; one in parentheses
             is a guess from the machine's address
  FREE DISK  the available space for a node's data directory

Without quorum, or if no server responds, the command lists what the servers and your
kubeconfig know, and exits with status 1.`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			access, client, err := flags.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			machines, incomplete := inventory.List(c.Context(), access, client)
			if incomplete != nil && len(machines) == 0 {
				return incomplete
			}
			inventory.AddFreeDisk(c.Context(), access, machines)
			if err := output.Print(c.OutOrStdout(), machines, func(out io.Writer) error { return printMachines(out, machines) }); err != nil {
				return err
			}
			return incomplete
		},
	}
	flags.Add(c)
	output.Add(c)
	return c
}

func printMachines(out io.Writer, machines []inventory.Machine) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "NAME\tROLE\tRAFT\tSTATE\tADDRESS\tVERSION\tSSH\tFREE DISK")
	for _, m := range machines {
		address, destination, free := "-", orDash(m.SSH), "-"
		if m.Address.IsValid() {
			address = m.Address.String()
		}
		if m.SSHGuessed {
			destination = "(" + destination + ")"
		}
		if m.FreeDiskBytes != nil {
			free = bytesize.Format(*m.FreeDiskBytes)
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\n", m.Name, orDash(m.Role), orDash(m.RaftRole), m.State,
			printable.Escape(address), printable.Escape(orDash(m.Version)), printable.Escape(destination), free)
	}
	return w.Flush()
}
