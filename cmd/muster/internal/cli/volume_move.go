package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/localvolume"
)

// volumeRequestFlags are the flags that move and promote share.
type volumeRequestFlags struct {
	access       accessFlags
	namespace    string
	cancel, wait bool
	timeout      time.Duration
}

func (f *volumeRequestFlags) add(c *cobra.Command, noun string) {
	f.access.Add(c)
	cmdline.AddNamespaceFlag(c, &f.namespace)
	c.Flags().BoolVar(&f.cancel, "cancel", false, "cancel a "+noun+" that has not finished")
	c.Flags().BoolVar(&f.wait, "wait", true, "show the progress until the "+noun+" has finished")
	c.Flags().DurationVar(&f.timeout, "timeout", 0, "cancel the "+noun+" if it has not finished after this time; 0 disables the limit")
}

// operate calls do with a connection, within the timeout.
func (f *volumeRequestFlags) operate(c *cobra.Command, do func(context.Context, volumeclient.Operator) error) error {
	if err := checkTimeout(f.timeout); err != nil {
		return err
	}
	access, client, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	f.namespace = cmp.Or(f.namespace, access.Namespace, "default")
	ctx, cancel := context.WithCancelCause(c.Context())
	defer cancel(nil)
	if f.timeout > 0 { // Not a deadline, which would replace the timeout of each call.
		defer time.AfterFunc(f.timeout, func() { cancel(fmt.Errorf("timed out after %v", f.timeout)) }).Stop()
	}
	return do(ctx, volumeclient.Operator{Client: client, Out: c.OutOrStdout(), NoWait: !f.wait})
}

func newVolumeMove() *cobra.Command {
	var f volumeRequestFlags
	var node, to string
	c := &cobra.Command{
		Use:   "move [PVC]",
		Short: "Move a local volume to another node without losing a write",
		Long: `Move the local volume of a PersistentVolumeClaim (PVC) to another node. The data is
copied while the pods run. The pods are then evicted, as PodDisruptionBudgets allow,
and start on the new node once the last writes have arrived. The other local volumes
of these pods move too. Name a PersistentVolume without a PVC as pv/NAME. The
move fails if one of the pods uses a PVC that was deleted, which would end with the pod.

With --node, the command cordons a node and moves all its volumes, one at a time.
Use this before "kubectl drain".

Ctrl-C cancels the move, and the volume stays on its node. You need permission to get,
list and patch PersistentVolumes.`,
		Example: `  muster volume move data-db-0 -n shop --to node2

  # Drain a node with its volumes
  muster volume move --node node1
  kubectl drain node1 --ignore-daemonsets`,
		Args: cmdline.MaxArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			switch {
			case (len(args) == 1) == (node != ""):
				return cmdline.UsageError(errors.New("name either a PVC or, with --node, a node whose volumes move; --to selects the destination"))
			case node != "" && node == to:
				return cmdline.UsageError(errors.New("--node and --to must be different nodes"))
			case node != "" && (!f.wait || f.namespace != ""):
				return cmdline.UsageError(errors.New("--node moves the volumes of all namespaces in turn, so you cannot combine it with --namespace or --wait=false"))
			}
			return f.operate(c, func(ctx context.Context, o volumeclient.Operator) error {
				if node != "" && f.cancel {
					return o.CancelAll(ctx, node)
				}
				if node != "" {
					return o.MoveAll(ctx, node, to)
				}
				pv, err := o.Find(ctx, f.namespace, args[0])
				if err != nil {
					return err
				}
				if f.cancel {
					return o.Cancel(ctx, pv, localvolume.AnnotationMoveTo)
				}
				return o.Move(ctx, pv, to)
			})
		},
	}
	f.add(c, "move")
	c.Flags().StringVar(&node, "node", "", "cordon the node with this `NAME`, and move all its local volumes away")
	c.Flags().StringVar(&to, "to", "", "`NAME` of the destination node (default: the standby's node, or a node that has capacity and can run the pods)")
	return c
}

func newVolumePromote() *cobra.Command {
	var f volumeRequestFlags
	var confirm cmdline.ConfirmFlags
	c := &cobra.Command{
		Use:   "promote PVC",
		Short: "Make a volume's standby the primary after a node or disk failure",
		Long: `Make the standby of a PersistentVolumeClaim (PVC) its primary, and start its pods on the
standby's node. The other local volumes of these pods are promoted too.

If the primary's node is not Ready, the writes since the standby's last update are lost.
The command shows that time, and asks you to confirm that the node is powered off. A
node that is only unreachable may still run the pods, so two pods could write.

If the primary's node is Ready but has lost the data, as after a disk failure, the same
writes are lost. The node can stay on, because its pods are stopped first.

If the primary's node is Ready and has the data, the command moves the volume instead,
which loses no write and needs no confirmation.

Ctrl-C cancels a promotion that is waiting. You need permission to get, list and patch
PersistentVolumes, and to list nodes.`,
		Example: `  # Show which writes would be lost
  muster volume promote data-db-0 -n shop --dry-run

  muster volume promote data-db-0 -n shop`,
		Args: cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if f.cancel && confirm.DryRun {
				return cmdline.UsageError(errors.New("you cannot combine --cancel with --dry-run"))
			}
			return f.operate(c, func(ctx context.Context, o volumeclient.Operator) error {
				pv, err := o.Find(ctx, f.namespace, args[0])
				if err != nil {
					return err
				}
				if !f.cancel {
					return o.Promote(ctx, pv, confirm.DryRun, func() error { return confirm.Ask(c) })
				}
				if standby := localvolume.PlacementOf(pv).Standby; standby != "" && pv.Annotations[localvolume.AnnotationMoveTo] == standby &&
					pv.Annotations[localvolume.AnnotationPromote] == "" { // The primary was Ready.
					return o.Cancel(ctx, pv, localvolume.AnnotationMoveTo)
				}
				return o.Cancel(ctx, pv, localvolume.AnnotationPromote)
			})
		},
	}
	f.add(c, "promotion")
	confirm.Add(c)
	c.Flags().Lookup("yes").Usage = "accept the loss of recent writes, and confirm that the primary's node is powered off if it is not Ready"
	return c
}
