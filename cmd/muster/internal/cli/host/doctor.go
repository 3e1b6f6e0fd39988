package host

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/node"
	"github.com/musterhq/muster/cmd/muster/internal/host/diagnose/doctor"
	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
	"github.com/musterhq/muster/internal/text/columns"
)

func newDoctor() *cobra.Command {
	return doctorCommand(func(ctx context.Context, config doctor.Config) []doctor.Finding {
		return doctor.Examine(ctx, doctor.This(config))
	})
}

// doctorCommand builds the command around examine, which tests replace.
func doctorCommand(examine func(context.Context, doctor.Config) []doctor.Finding) *cobra.Command {
	var config doctor.Config
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:        "doctor",
		SuggestFor: []string{"check", "check-config", "preflight"},
		Short:      "Check this machine for problems and suggest fixes",
		Long: `Check this machine for problems and suggest fixes. Run it as a preflight check before
the machine becomes a server or a node, or when pods do not start or cannot reach each
other. The command changes nothing. Without root, some checks are skipped.

On a cluster member, or with a kubeconfig, the command also connects to the TCP ports
of the other members. If two machines cannot reach each other, run it on both. On a
node, it briefly attaches two test pods, unless a CNI plugin provides the pod network.
They send packets to each other, to cluster DNS, to a Service and to the other ready
nodes. The command reports each path, a blocked port or the MTU to set.
Before a cluster exists, it checks the CIDRs in --pod-cidr and --service-cidr.

The command exits with status 1 if a check fails. Warnings do not affect the status.`,
		Example: `  sudo muster doctor
  muster doctor --kubeconfig admin.kubeconfig
  muster doctor -o json`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			config.Containerd = cmp.Or(config.Containerd, containerdOf(config.DataDir))
			config.Firewall, _ = firewallConfig(config.DataDir) // PreRunE warns of an invalid configuration file.
			config.Eviction = evictionSettings(config.DataDir, serviceConfig)
			findings := examine(c.Context(), config)
			if err := output.Print(c.OutOrStdout(), findings, func(out io.Writer) error { return printFindings(out, findings) }); err != nil {
				return err
			}
			failed := 0
			for _, f := range findings {
				if f.Status == doctor.Failed {
					failed++
				}
			}
			if failed > 0 {
				return fmt.Errorf("%d of %d checks failed", failed, len(findings))
			}
			return nil
		},
	}
	f := c.Flags()
	f.StringVar(&config.DataDir, "data-dir", datadir.Default, "data directory of the server, the node or both; it does not have to exist")
	f.StringVar(&config.Containerd, "containerd", "", "`PATH` of the containerd socket (default: the socket of the node in --data-dir, or "+node.DefaultContainerd+")")
	f.StringVar(&config.Kubeconfig, "kubeconfig", "", "kubeconfig `FILE` of the cluster to test connectivity to (default: this machine's cluster, then $KUBECONFIG)")
	addChoiceFlags(c, &config.Networking)
	f.StringVar(&config.Context, "context", "", "`NAME` of the kubeconfig context to use (default: the current context)")
	f.StringVar(&config.Snapshotter, "snapshotter", "", "`NAME` of the containerd snapshotter that the node uses (default: overlayfs)")
	inheritFromService(c, serviceConfig, "snapshotter")
	inherit := c.PreRunE
	c.PreRunE = func(c *cobra.Command, args []string) error {
		// A broken configuration file is a reason to run the checks.
		if err := inherit(c, args); err != nil {
			c.PrintErrln("warning:", err)
		}
		return nil
	}
	output.Add(c)
	return c
}

// printFindings prints one line per check, with any remedy below it.
func printFindings(out io.Writer, findings []doctor.Finding) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "CHECK\tSTATUS\tDETAIL")
	for _, f := range findings {
		check, status := f.Check, string(f.Status)
		text := f.Detail
		if f.Remedy != "" {
			text += "\n" + f.Remedy
		}
		for line := range strings.SplitSeq(text, "\n") {
			_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", check, status, line)
			check, status = "", ""
		}
	}
	return w.Flush()
}
