package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/translate"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/text/printable"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
	"github.com/musterhq/muster/sdk"
)

func newVolumeTrash() *cobra.Command {
	c := &cobra.Command{
		Use:   "trash",
		Short: "List and purge the data of deleted volumes",
		Long: `A node keeps the data of a deleted or overwritten local volume in its trash, by default for
seven days, unless it needs the disk space. The trash also lists orphaned volumes, and
copies that a failover has set aside. These stay until you purge them.

To bring data back, use muster restore.`,
	}
	c.AddCommand(newTrashList(), newTrashRestore(), newTrashPurge())
	return c
}

// trashFlags are the flags that the commands of the trash share.
type trashFlags struct {
	access             accessFlags
	output             cmdline.OutputFlag
	namespace, project string
	all, earlier       bool
}

func (f *trashFlags) add(c *cobra.Command) {
	f.access.Add(c)
	f.output.Add(c)
}

func (f *trashFlags) addSelection(c *cobra.Command) {
	f.add(c)
	cmdline.AddNamespaceFlag(c, &f.namespace)
	c.Flags().BoolVar(&f.all, "all", false, "select all PVCs of the namespace")
	c.Flags().StringVar(&f.project, "project", "", "select all PVCs of the Compose project with this `NAME`, which is also the default namespace")
	c.Flags().BoolVar(&f.earlier, "earlier-namespace", false, "also select the PVCs of a deleted namespace whose name is in use again")
}

// list returns the entries of all namespaces if the caller may read them, and otherwise those of fallback.
func (f *trashFlags) list(c *cobra.Command, client *sdk.Client, namespace, fallback string) (*trashv1.ListResponse, error) {
	listed, err := volumeclient.ListTrash(c.Context(), client, namespace)
	if errors.Is(err, volumeclient.ErrTrashDenied) && namespace == "" {
		listed, err = volumeclient.ListTrash(c.Context(), client, fallback)
	}
	if silent := listed.GetSilentNodes(); len(silent) > 0 {
		c.Root().PrintErrln("Warning: the trash of these nodes is missing, because they do not respond:", printable.Escape(strings.Join(silent, ", ")))
	}
	return listed, err
}

type chooseFunc func(volumeclient.TrashSelection, []*trashv1.Entry) ([]*trashv1.Entry, error)

// run calls do with the entries that the arguments and flags select.
func (f *trashFlags) run(c *cobra.Command, names []string, choose chooseFunc, do func(*sdk.Client, []*trashv1.Entry) error) error {
	selection := volumeclient.TrashSelection{Names: names, All: f.all || f.project != "", Earlier: f.earlier}
	if selection.All == (len(names) > 0) {
		return cmdline.UsageError(errors.New("name PVCs or IDs, or use --all or --project instead"))
	}
	access, client, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	if f.project != "" {
		selection.Labels = map[string]string{translate.LabelProject: translate.Name(f.project)}
		f.namespace = cmp.Or(f.namespace, translate.Name(f.project))
	}
	selection.Namespace = cmp.Or(f.namespace, access.Namespace, metav1.NamespaceDefault)
	listed, err := f.list(c, client, "", selection.Namespace)
	if err != nil {
		return err
	}
	if skipped := selection.Unlabelled(listed.GetEntries()); len(skipped) > 0 {
		c.Root().PrintErrf("Warning: --project skips the deleted PVCs whose project is unknown: %s. Name them, or use --all\n",
			printable.Escape(strings.Join(skipped, ", ")))
	}
	if skipped := selection.Lasting(listed.GetEntries()); len(skipped) > 0 {
		c.Root().PrintErrln("Warning: the PVCs also have orphaned or set-aside data, which may be newer. Only its ID selects it:",
			printable.Escape(strings.Join(skipped, ", ")))
	}
	entries, err := choose(selection, listed.GetEntries())
	if err != nil {
		return err
	}
	return do(client, entries)
}

func newTrashList() *cobra.Command {
	var f trashFlags
	c := &cobra.Command{
		Use:   "list",
		Short: "List the data of deleted, overwritten and orphaned volumes",
		Long: `List the trash of all nodes, newest first. With permission to list a namespace's PVCs, you
see its deleted and overwritten data. With permission to list PersistentVolumes, you see
everything, including the data of deleted namespaces.`,
		Example: `  muster volume trash list -n shop`,
		Args:    cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			access, client, err := f.access.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			if f.all {
				f.namespace = ""
			}
			listed, err := f.list(c, client, f.namespace, cmp.Or(access.Namespace, metav1.NamespaceDefault))
			if err != nil {
				return err
			}
			return f.output.Print(c.OutOrStdout(), listed, func(out io.Writer) error { return printTrash(out, listed.GetEntries()) })
		},
	}
	f.add(c)
	c.Flags().StringVarP(&f.namespace, "namespace", "n", "",
		"list only the data of this `NAMESPACE` (default: all namespaces, or the kubeconfig context's namespace if you cannot list all)")
	c.Flags().BoolVarP(&f.all, "all-namespaces", "A", false, "list the data of all namespaces, even if --namespace is set")
	return c
}

func printTrash(out io.Writer, entries []*trashv1.Entry) error {
	if len(entries) == 0 {
		_, err := fmt.Fprintln(out, "No deleted volumes found.")
		return err
	}
	err := volumeclient.PrintTrash(out, entries, time.Now())
	if err == nil && slices.ContainsFunc(entries, (*trashv1.Entry).GetEvicted) {
		_, err = fmt.Fprintln(out, "\nEvicted data is gone: its node deleted it early, because the disk was short of space.")
	}
	return err
}

type trashRestoreFlags struct {
	trashFlags
	as, size  string
	overwrite bool
}

func newTrashRestore() *cobra.Command {
	var f trashRestoreFlags
	c := &cobra.Command{
		Use:   "restore [PVC | ID]...",
		Short: "Create a PVC with its data from the trash",
		Long: `Create a PersistentVolumeClaim (PVC) with data from the trash. A PVC's name selects its
newest data. An ID selects any entry of the list, and restores it under its former name
and namespace, unless you specify others. A missing namespace is created.

muster restore replaces this command, and restores all volumes of an application together.`,
		RunE: func(c *cobra.Command, names []string) error {
			size, err := resource.ParseQuantity(cmp.Or(f.size, "0"))
			switch {
			case err != nil || size.Sign() < 0:
				return cmdline.UsageError(fmt.Errorf("--size %s: must be a quantity such as 10Gi", f.size))
			case f.as != "" && len(names) != 1:
				return cmdline.UsageError(errors.New("--as requires exactly one PVC or ID"))
			}
			return f.run(c, names, volumeclient.TrashSelection.Newest, func(client *sdk.Client, entries []*trashv1.Entry) error {
				return f.restore(c, client, entries, size.Value())
			})
		},
	}
	f.addSelection(c)
	c.Flags().StringVar(&f.as, "as", "", "`NAME` of the new PVC (default: its former name)")
	c.Flags().StringVar(&f.size, "size", "", "`SIZE` of the new PVC, such as 10Gi, for an orphaned volume or a copy that was set aside")
	c.Flags().BoolVar(&f.overwrite, "overwrite", false, "replace an existing PVC that no pod uses; its data is treated like that of any deleted PVC")
	return c
}

// restoredClaim is a PVC that has got its data from the trash.
type restoredClaim struct {
	ID        string `json:"id"`
	Namespace string `json:"namespace"`
	PVC       string `json:"pvc"`
	Node      string `json:"node"`
}

// restore continues after a failure, because the entries are independent.
func (f *trashRestoreFlags) restore(c *cobra.Command, client *sdk.Client, entries []*trashv1.Entry, size int64) error {
	restored := []restoredClaim{}
	var errs []error
	for _, e := range entries {
		r := &trashv1.RestoreRequest{Node: e.GetNode(), Id: e.GetId(), Overwrite: f.overwrite, Size: size}
		r.Namespace, r.Claim = cmp.Or(f.namespace, e.GetClaim().GetNamespace()), cmp.Or(f.as, e.GetClaim().GetName())
		var err error
		switch {
		case r.GetNamespace() == "" || r.GetClaim() == "":
			err = fmt.Errorf("the PVC of %s is unknown: add --namespace and --as", e.GetId())
		case e.GetEarlierNamespace() && f.namespace == "" && !f.earlier:
			err = fmt.Errorf("%s is from an earlier namespace %s: add --namespace, or --earlier-namespace", e.GetId(), r.GetNamespace())
		default:
			err = ensureNamespace(c.Context(), client, r.GetNamespace())
		}
		if err == nil {
			err = volumeclient.RestoreFromTrash(c.Context(), client, r)
		}
		errs = append(errs, err)
		if err == nil {
			restored = append(restored, restoredClaim{e.GetId(), r.GetNamespace(), r.GetClaim(), e.GetNode()})
		}
	}
	return errors.Join(append(errs, f.output.Print(c.OutOrStdout(), restored, func(out io.Writer) error {
		for _, r := range restored {
			_, _ = fmt.Fprintf(out, "restored PVC %s/%s on node %s\n", r.Namespace, r.PVC, r.Node)
		}
		return nil
	}))...)
}

// ensureNamespace creates a namespace that is known to be missing.
func ensureNamespace(ctx context.Context, client *sdk.Client, name string) error {
	ctx, cancel := context.WithTimeout(ctx, grpccall.Timeout)
	defer cancel()
	if _, err := sdk.Get[*corev1.Namespace](ctx, client, "", name); !apierrors.IsNotFound(err) {
		return nil
	}
	_, err := sdk.Create(ctx, client, &corev1.Namespace{Name: name})
	return err
}

func newTrashPurge() *cobra.Command {
	var f trashFlags
	var confirm cmdline.ConfirmFlags
	c := &cobra.Command{
		Use:   "purge [PVC | ID]...",
		Short: "Permanently delete data from the trash",
		Long: `Permanently delete data from the trash. A PVC's name selects all of its deleted and
overwritten data. Only an ID selects an orphaned volume, or a copy that was set aside.
Snapshots and backups are not affected.`,
		Example: `  muster volume trash purge data-db-0 -n shop
  muster volume trash purge --all -n shop --yes`,
		RunE: func(c *cobra.Command, names []string) error {
			return f.run(c, names, volumeclient.TrashSelection.Every, func(client *sdk.Client, entries []*trashv1.Entry) error {
				var plan strings.Builder
				_ = volumeclient.PrintTrash(&plan, entries, time.Now()) // A Builder does not fail.
				if err := confirm.AskAbout(c, "This permanently deletes:\n"+strings.TrimSpace(plan.String())); err != nil {
					return err
				}
				return f.purge(c, client, entries)
			})
		},
	}
	f.addSelection(c)
	confirm.Add(c)
	return c
}

func (f *trashFlags) purge(c *cobra.Command, client *sdk.Client, entries []*trashv1.Entry) error {
	purged := []string{}
	var errs []error
	for _, e := range entries {
		err := volumeclient.PurgeFromTrash(c.Context(), client, e)
		errs = append(errs, err)
		if err == nil {
			purged = append(purged, e.GetId())
		}
	}
	return errors.Join(append(errs, f.output.Print(c.OutOrStdout(), purged, func(out io.Writer) error {
		for _, id := range purged {
			_, _ = fmt.Fprintln(out, "purged", printable.Escape(id))
		}
		return nil
	}))...)
}
