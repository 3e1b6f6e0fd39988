package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/text/printable"
	recoveryv1 "github.com/musterhq/muster/proto/muster/recovery/v1"
	"github.com/musterhq/muster/sdk"
)

func newVolumeHistory() *cobra.Command {
	var f transferFlags
	c := &cobra.Command{
		Use:   "history PVC",
		Short: "List the snapshots, backups and deleted data of a PVC",
		Long: `List the restore points of a PersistentVolumeClaim (PVC), newest first: its snapshots, its
backups, and its data in the trash. The PVC and its namespace need not exist any more.

muster restore pvc/NAME --list replaces this command.`,
		Args: cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			access, client, err := f.access.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			namespace := cmp.Or(f.namespace, access.Namespace, metav1.NamespaceDefault)
			listed, err := volumeclient.ListPoints(c.Context(), client, &recoveryv1.ListPointsRequest{Namespace: namespace, Claim: args[0]})
			if err != nil {
				return err
			}
			for _, gap := range listed.GetGaps() {
				c.PrintErrln("Note:", printable.Escape(gap.GetMessage()))
			}
			return f.output.Print(c.OutOrStdout(), listed, func(out io.Writer) error { return volumeclient.PrintPoints(out, listed.GetPoints()) })
		},
	}
	f.add(c)
	return c
}

type volumeRestoreFlags struct {
	transferFlags
	confirm               cmdline.ConfirmFlags
	as                    string
	inPlace, dryRun, wait bool
	timeout               time.Duration
}

func newVolumeRestore() *cobra.Command {
	var f volumeRestoreFlags
	c := &cobra.Command{
		Use:   "restore PVC ID",
		Short: "Restore a snapshot, a backup or deleted data of a PVC",
		Long: `Restore one of the restore points of a PVC, such as snapshot/NAME. By default, the data
goes into a new PersistentVolumeClaim (PVC), and a deleted PVC gets its former name. A
missing namespace is created.

With --in-place, the PVC keeps its data until the new PVC is complete. The servers then
stop the PVC's pods, exchange the data, and move the replaced data to the trash.
A restore continues if you interrupt this command.

muster restore replaces this command, and restores all volumes of an application together.`,
		Args: cmdline.ExactArgs(2),
		RunE: f.run,
	}
	f.add(c)
	f.confirm.AddYes(c)
	flags := c.Flags()
	flags.StringVar(&f.as, "as", "", "`NAME` of the new PVC (default: the name of a deleted PVC, or else that name with a suffix)")
	flags.BoolVar(&f.inPlace, "in-place", false, "replace the PVC's data, and restart its pods; asks for confirmation")
	flags.BoolVar(&f.dryRun, "dry-run", false, "show what the restore would change, and change nothing")
	flags.BoolVar(&f.wait, "wait", true, "wait until the restore is complete")
	flags.DurationVar(&f.timeout, "timeout", 0, "how long to wait for the restore; 0 disables the limit")
	return c
}

func (f *volumeRestoreFlags) run(c *cobra.Command, args []string) error {
	if err := checkTimeout(f.timeout); err != nil {
		return err
	}
	access, client, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	r := &recoveryv1.RestoreRequest{
		Namespace: cmp.Or(f.namespace, access.Namespace, metav1.NamespaceDefault),
		Claim:     args[0], Point: args[1], Target: f.as, InPlace: f.inPlace, DryRun: true,
	}
	planned, err := volumeclient.Restore(c.Context(), client, r)
	if err != nil {
		return err
	}
	plan := volumeclient.DescribeRestore(planned)
	if f.dryRun {
		return f.report(c, planned, plan)
	}
	if !f.inPlace && len(planned.GetWarnings()) == 0 {
		c.PrintErrln(plan)
	} else if err := f.confirm.AskAbout(c, plan); err != nil {
		return err
	}
	r.DryRun = false
	r.Target = planned.GetTarget()
	return f.restore(c, client, r)
}

func (f *volumeRestoreFlags) restore(c *cobra.Command, client *sdk.Client, r *recoveryv1.RestoreRequest) error {
	started, err := volumeclient.Restore(c.Context(), client, r)
	if err != nil {
		return err
	}
	into := &recoveryv1.GetProgressRequest{Namespace: r.GetNamespace(), Claim: started.GetTarget()}
	if f.inPlace {
		into.Claim = r.GetClaim()
	}
	if !f.wait {
		return f.report(c, started, "restoring PVC "+into.GetNamespace()+"/"+into.GetClaim())
	}
	pending := fmt.Sprintf("the restore continues: see `kubectl describe pvc %s -n %s`", started.GetTarget(), r.GetNamespace())
	return within(c.Context(), f.timeout, pending, func(ctx context.Context) error {
		result, err := volumeclient.AwaitRestore(ctx, client, into, started.GetReplacedVolume(), c.ErrOrStderr())
		if err != nil {
			return err
		}
		return f.report(c, started, result.Text)
	})
}

func (f *volumeRestoreFlags) report(c *cobra.Command, r *recoveryv1.RestoreResponse, text string) error {
	return f.output.Print(c.OutOrStdout(), r, func(out io.Writer) error {
		_, err := fmt.Fprintln(out, text)
		return err
	})
}
