package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumesnapshot"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/text/printable"
)

type volumeSnapshotFlags struct {
	access                accessFlags
	namespace, set, class string
	wait                  bool
	timeout               time.Duration
	output                cmdline.OutputFlag
}

func newVolumeSnapshot() *cobra.Command {
	var f volumeSnapshotFlags
	c := &cobra.Command{
		Use:   "snapshot POD | pvc/NAME",
		Short: "Take snapshots of a pod's volumes, or of one PVC",
		Long: `Create a VolumeSnapshot of each local volume of a pod, or of one PersistentVolumeClaim
(PVC), and wait until the snapshots are ready. The snapshots show the volumes at the
same instant, as after a power cut. The pods may be paused for up to 2 seconds.

Each VolumeSnapshot is named PVC-SET, and has the label ` + volumebinding.LabelSnapshotSet + `=SET.
Snapshots stay on the volume's disk, so they do not replace backups.

The first snapshot installs the VolumeSnapshot CRDs, which needs an administrator.
To return to a snapshot, use muster restore.`,
		Example: `  muster volume snapshot db-0
  muster volume snapshot pvc/data -n shop --set before-upgrade

  # Delete that set of snapshots
  kubectl delete volumesnapshots -n shop -l ` + volumebinding.LabelSnapshotSet + `=before-upgrade`,
		Args: cmdline.ExactArgs(1),
		RunE: f.run,
	}
	f.access.Add(c)
	f.output.Add(c)
	cmdline.AddNamespaceFlag(c, &f.namespace)
	c.Flags().StringVar(&f.set, "set", "", "`NAME` of the set of snapshots, which ends each snapshot's name (default: the date and time in UTC)")
	c.Flags().StringVar(&f.class, "class", "", "`NAME` of the VolumeSnapshotClass (default: the default class)")
	c.Flags().BoolVar(&f.wait, "wait", true, "wait until the snapshots are ready or have failed")
	c.Flags().DurationVar(&f.timeout, "timeout", 10*time.Minute, "how long to wait for the snapshots; 0 disables the limit")
	return c
}

func (f *volumeSnapshotFlags) run(c *cobra.Command, args []string) error {
	target, err := volumesnapshot.ParseTarget(args[0])
	if err != nil {
		return cmdline.UsageError(err)
	}
	if err := checkTimeout(f.timeout); err != nil {
		return err
	}
	access, client, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	target.Namespace = cmp.Or(f.namespace, access.Namespace, "default")
	claims, notes, err := volumesnapshot.Claims(c.Context(), client, target)
	for _, note := range notes {
		_, _ = fmt.Fprintln(c.ErrOrStderr(), note)
	}
	if err != nil {
		return err
	}
	set := cmp.Or(f.set, time.Now().UTC().Format("20060102-150405"))
	snapshots, err := volumesnapshot.Create(c.Context(), client, target.Namespace, claims, set, f.class)
	if errors.Is(err, volumesnapshot.ErrNoCRDs) && snapshotCRDs().installMissing(c, client, io.Discard) == nil {
		c.PrintErrln("Installed the VolumeSnapshot CRDs.")
		snapshots, err = volumesnapshot.Create(c.Context(), client, target.Namespace, claims, set, f.class)
	}
	if err != nil {
		return err
	}
	state := "created"
	if f.wait {
		selected := fmt.Sprintf("volumesnapshots -n %s -l %s=%s", target.Namespace, volumebinding.LabelSnapshotSet, set)
		pending := "the snapshots may still be taken: check them with `kubectl describe " + selected + "`"
		err := within(c.Context(), f.timeout, pending, func(ctx context.Context) error {
			if err := volumesnapshot.Wait(ctx, client, snapshots); err != nil {
				return fmt.Errorf("%s\nDelete the snapshots with `kubectl delete %s`", printable.Escape(err.Error()), selected)
			}
			return nil
		})
		if err != nil {
			return err
		}
		state = "ready"
	}
	return f.output.Print(c.OutOrStdout(), snapshots, func(out io.Writer) error {
		for _, s := range snapshots {
			if _, err := fmt.Fprintf(out, "volumesnapshot/%s %s\n", s.Name, state); err != nil {
				return err
			}
		}
		return nil
	})
}
