package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/top"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/internal/text/printable"
)

type volumeListFlags struct {
	access    accessFlags
	namespace string
	all       bool
	output    cmdline.OutputFlag
}

func newVolumeList() *cobra.Command {
	var f volumeListFlags
	c := &cobra.Command{
		Use:   "list",
		Short: "List volumes with their usage, standby and last backup",
		Long: `List each PersistentVolumeClaim (PVC) with its node, size and usage, its standby and
the age of the standby's copy, and its last backup or the reason why it has none.
A PersistentVolume without a PVC is listed as pv/NAME. Below the table are the current
problems, such as lost data, a deleted PVC that is still in use, or a failing standby.

You need only permission to list PVCs. The command says which information your
permissions exclude. Usage comes from the metrics history, and is known only while a
pod mounts the volume.`,
		Example: `  muster volume list
  muster volume list -n shop -o json`,
		Args: cmdline.NoArgs,
		RunE: f.run,
	}
	f.access.Add(c)
	f.output.Add(c)
	c.Flags().StringVarP(&f.namespace, "namespace", "n", "", "list only the volumes of this `NAMESPACE` (default: all namespaces, or the kubeconfig context's namespace if you cannot list all)")
	c.Flags().BoolVarP(&f.all, "all-namespaces", "A", false, "list the volumes of all namespaces, even if --namespace is set")
	return c
}

func (f *volumeListFlags) run(c *cobra.Command, _ []string) error {
	access, client, err := f.access.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	usage := func(ctx context.Context, namespace string) (map[string]int64, error) {
		web, err := access.HTTPClient(ctx)
		if err != nil {
			return nil, err
		}
		defer web.CloseIdleConnections()
		return top.Client{HTTP: web, Server: access.Server}.VolumeUsage(ctx, namespace)
	}
	if f.all {
		f.namespace = ""
	}
	listing, err := volumeclient.List(c.Context(), client, f.namespace, usage)
	if apierrors.IsForbidden(err) && f.namespace == "" && !f.all {
		f.namespace = cmp.Or(access.Namespace, "default")
		if listing, err = volumeclient.List(c.Context(), client, f.namespace, usage); err != nil {
			return fmt.Errorf("%w; select a namespace with -n", err)
		}
		listing.Notes = append(listing.Notes, "You cannot list the PVCs of all namespaces, so only namespace "+f.namespace+" is shown.")
	}
	if err != nil {
		return err
	}
	return f.output.Print(c.OutOrStdout(), listing, func(out io.Writer) (err error) {
		if len(listing.Volumes) == 0 {
			_, err = fmt.Fprintf(out, "No volumes found%s.\n", inNamespace(f.namespace))
		} else {
			err = listing.Print(out)
		}
		for _, note := range listing.Notes {
			_, _ = fmt.Fprintln(c.ErrOrStderr(), printable.Escape(note))
		}
		return err
	})
}
