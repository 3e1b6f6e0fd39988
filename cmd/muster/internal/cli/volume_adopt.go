package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	storagev1 "k8s.io/api/storage/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/model/localvolume"
	"github.com/musterhq/muster/internal/model/volumebinding"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/internal/text/columns"
	"github.com/musterhq/muster/internal/text/printable"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/sdk"
)

// adoption is what the flags of `muster volume adopt` request.
type adoption struct{ namespace, claim, size, node, class string }

func newVolumeAdopt() *cobra.Command {
	var flags accessFlags
	var a adoption
	var output cmdline.OutputFlag
	c := &cobra.Command{
		Use:   "adopt [VOLUME --pvc NAME --size SIZE]",
		Short: "List orphaned volumes, or bind one to a new PVC",
		Long: `A volume is orphaned if a node has its data but no PersistentVolume refers to it, as
happens to volumes that are newer than a restored backup.

Without arguments, list the orphaned volumes that the nodes have reported. With VOLUME,
create a PersistentVolume for it, with the reclaim policy Retain, and a
PersistentVolumeClaim (PVC). Adopt a volume before you deploy its workload.

muster volume trash lists and purges orphaned volumes too.`,
		Example: `  muster volume adopt
  muster volume adopt pvc-0b6f1c52-8e0d-4c47-9a57-3d2f6a1e9b10 --namespace shop --pvc data-db-0 --size 10Gi`,
		Args: cmdline.MaxArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			size, err := resource.ParseQuantity(a.size)
			if len(args) == 1 && (a.claim == "" || err != nil) {
				return cmdline.UsageError(errors.New("adopting a volume requires --pvc NAME and a --size such as 10Gi"))
			}
			user, client, err := flags.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			ctx, cancel := context.WithTimeout(c.Context(), 3*grpccall.Timeout) // The server waits for the nodes.
			defer cancel()
			found, err := listOrphans(ctx, client)
			if err != nil {
				return grpccall.Wrap("list orphaned volumes", err)
			}
			if len(args) == 0 {
				return output.Print(c.OutOrStdout(), found, func(out io.Writer) error { return printOrphans(out, found) })
			}
			a.namespace = cmp.Or(a.namespace, user.Namespace, metav1.NamespaceDefault)
			if err := a.adopt(ctx, client, found, args[0], size); err != nil {
				return fmt.Errorf("adopt volume %s: %w", args[0], err)
			}
			adopted := map[string]string{"volume": args[0], "namespace": a.namespace, "pvc": a.claim}
			return output.Print(c.OutOrStdout(), adopted, func(out io.Writer) error {
				_, err := fmt.Fprintf(out, "volume %s adopted as PVC %s/%s\n", args[0], a.namespace, a.claim)
				return err
			})
		},
	}
	flags.Add(c)
	output.Add(c)
	cmdline.AddNamespaceFlag(c, &a.namespace)
	c.Flags().StringVar(&a.claim, "pvc", "", "`NAME` of the new PVC")
	c.Flags().StringVar(&a.size, "size", "", "`SIZE` of the new PVC, such as 10Gi; at least the size of the data")
	c.Flags().StringVar(&a.node, "node", "", "`NAME` of the node that has the volume (default: the node that reported it)")
	c.Flags().StringVar(&a.class, "storage-class", volumebinding.LocalClass, "`NAME` of the new PVC's StorageClass")
	return c
}

// orphan is a volume that a node has reported.
type orphan struct {
	Handle string `json:"volume"`
	Node   string `json:"node"`
	Dir    string `json:"directory"`
	Claim  string `json:"lastPVC,omitempty"` // NAMESPACE/NAME
}

// listOrphans returns the volumes that have no PersistentVolume.
func listOrphans(ctx context.Context, client *sdk.Client) ([]orphan, error) {
	listed, err := volumeclient.ListTrash(ctx, client, "")
	if err != nil {
		return nil, err
	}
	found := []orphan{}
	for _, e := range listed.GetEntries() {
		if e.GetReason() != trashv1.Reason_REASON_ORPHANED {
			continue
		}
		o := orphan{Handle: e.GetVolume().GetHandle(), Node: e.GetNode(), Dir: path.Dir(e.GetPath())}
		if claim := e.GetClaim(); claim.GetName() != "" {
			o.Claim = claim.GetNamespace() + "/" + claim.GetName()
		}
		found = append(found, o)
	}
	slices.SortFunc(found, compareOrphans)
	return found, nil
}

func compareOrphans(a, b orphan) int {
	return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Handle, b.Handle))
}

func printOrphans(out io.Writer, found []orphan) error {
	if len(found) == 0 {
		_, err := fmt.Fprintln(out, "No node has reported an orphaned volume.")
		return err
	}
	table := columns.NewWriter(out)
	_, _ = fmt.Fprintln(table, "VOLUME\tNODE\tLAST PVC")
	for _, o := range found {
		handle, node, claim := printable.Escape(o.Handle), printable.Escape(o.Node), printable.Escape(o.Claim)
		_, _ = fmt.Fprintf(table, "%s\t%s\t%s\n", handle, node, orDash(claim))
	}
	return table.Flush()
}

// adopt creates the PersistentVolume and the PVC in one transaction.
func (a adoption) adopt(ctx context.Context, client *sdk.Client, found []orphan, handle string, size resource.Quantity) error {
	found = slices.DeleteFunc(found, func(o orphan) bool { return o.Handle != handle || (a.node != "" && o.Node != a.node) })
	if len(found) != 1 {
		return errors.New("exactly one node must have reported it: check the name with `muster volume adopt`, and choose among several nodes with --node")
	}
	claim := &corev1.PersistentVolumeClaim{
		Namespace: a.namespace, Name: a.claim,
		Spec: corev1.PersistentVolumeClaimSpec{
			AccessModes: []corev1.PersistentVolumeAccessMode{corev1.ReadWriteOnce}, StorageClassName: &a.class, VolumeName: handle,
			Resources: corev1.VolumeResourceRequirements{Requests: corev1.ResourceList{corev1.ResourceStorage: size}},
		},
	}
	class, err := sdk.Get[*storagev1.StorageClass](ctx, client, "", a.class)
	if err != nil {
		return err
	}
	if class.Provisioner != volumebinding.LocalProvisioner {
		return fmt.Errorf("StorageClass %s does not provision local volumes: choose another --storage-class", a.class)
	}
	if other, err := sdk.Get[*corev1.PersistentVolume](ctx, client, "", handle); err == nil {
		return fmt.Errorf("node %s has another copy, which PersistentVolume %s uses: follow %s; "+
			"deleting that volume's PVC can delete its data and its standby", volumebinding.LocalHost(other), handle, localvolume.SecondCopyGuide)
	}
	pv := volumebinding.NewLocal(claim, class, access.HostLabel(found[0].Node))
	pv.Name, pv.Spec.CSI.VolumeHandle, pv.Spec.PersistentVolumeReclaimPolicy = handle, handle, corev1.PersistentVolumeReclaimRetain
	// With its path recorded, a missing directory is never replaced by an empty one. An event gives no Dir, and the
	// path is then relative to the node's volumes directory.
	pv.Annotations[localvolume.AnnotationPath] = path.Join(found[0].Dir, handle)
	_, err = client.Transact(ctx, sdk.CreateOp(pv), sdk.CreateOp(claim))
	if apierrors.IsAlreadyExists(err) {
		return fmt.Errorf("%w: choose another --pvc; deleting the existing PVC can delete its data and its standby", err)
	}
	return err
}
