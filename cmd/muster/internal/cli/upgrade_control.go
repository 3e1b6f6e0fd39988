package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/upgrade/upgradeclient"
	"github.com/musterhq/muster/internal/text/columns"
)

func newUpgradeStatus() *cobra.Command {
	var flags accessFlags
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "status",
		Short: "Show the progress of an upgrade and each machine's version",
		Long: `Show the progress of an upgrade that was started by ` + "`muster upgrade`" + ` or by the package
manager. For each machine, the output lists the running version, the versions on disk,
and what the machine is waiting for or why it failed.`,
		Example: "  muster upgrade status\n  muster upgrade status -o json",
		Args:    cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			access, client, err := flags.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			v, err := upgradeclient.New(access, client, c.OutOrStdout()).Status(c.Context())
			if err != nil {
				return fmt.Errorf("upgrade: %w", err)
			}
			return output.Print(c.OutOrStdout(), map[string]any{"version": v.Order.Version, "rollback": v.Order.Back,
				"progress": v.Board.Progress, "level": v.Level, "machines": v.Machines}, func(out io.Writer) error { return printUpgrade(out, v) })
		},
	}
	flags.Add(c)
	output.Add(c)
	return c
}

func printUpgrade(out io.Writer, v upgradeclient.Status) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "MACHINE\tROLE\tHEALTHY\tVERSION\tON DISK\tUPGRADE")
	for _, m := range v.Machines {
		role, healthy := map[bool]string{true: "server", false: "node"}[m.Server], map[bool]string{true: "yes", false: "no"}[m.Healthy]
		state := upgradeclient.DescribeReport(m.Report)
		if m.Report.Version == "" {
			state = "no upgrader: see `muster upgrade prepare --help`"
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", m.Name, role, healthy, upgradeclient.Printable(cmp.Or(m.Report.Version, m.Runs)),
			orDash(upgradeclient.Printable(strings.Join(m.Report.Present, ","))), orDash(state))
	}
	if err := w.Flush(); err != nil {
		return err
	}
	_, err := fmt.Fprintln(out, "\n"+v.Summary())
	return err
}

func newUpgradeResume() *cobra.Command {
	return newUpgradeOrder(&cobra.Command{
		Use:   "resume",
		Short: "Resume a stopped upgrade or rollback",
		Long: `Resume a stopped upgrade or rollback. The machine that failed is retried, unless you
name it in --skip.`,
		Example: "  muster upgrade resume\n  muster upgrade resume --skip fourth",
	}, (*upgradeclient.Client).Resume)
}

func newUpgradeRollback() *cobra.Command {
	return newUpgradeOrder(&cobra.Command{
		Use:   "rollback",
		Short: "Roll back the last upgrade",
		Long: `Return each upgraded machine to its previous version: first the nodes, and then one
server at a time. You can roll back a running, stopped or completed upgrade, including
one by the package manager. You cannot roll back after the feature level was raised.`,
		Example: "  muster upgrade rollback",
	}, (*upgradeclient.Client).Rollback)
}

// newUpgradeOrder completes a command that resubmits the last order with changes.
func newUpgradeOrder(c *cobra.Command, do func(*upgradeclient.Client, context.Context, []string) error) *cobra.Command {
	var flags upgradeFlags
	flags.addAll(c)
	c.Args = cmdline.NoArgs
	c.RunE = func(c *cobra.Command, _ []string) error {
		return flags.run(c, func(ctx context.Context, u *upgradeclient.Client) error {
			return do(u, ctx, flags.skip)
		})
	}
	return c
}

func newUpgradeAbort() *cobra.Command {
	var flags upgradeFlags
	c := &cobra.Command{
		Use:   "abort",
		Short: "Stop an upgrade after the current machine",
		Long: `Stop an upgrade. The machine that is currently upgrading either completes or rolls
back, and no other machine starts. The feature level is not raised until you resume and
complete the upgrade, or roll it back.`,
		Example: "  muster upgrade abort",
		Args:    cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return flags.run(c, func(ctx context.Context, u *upgradeclient.Client) error {
				return u.Abort(ctx)
			})
		},
	}
	flags.Add(c)
	return c
}
