package cli

import (
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/columns"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
	"github.com/musterhq/muster/sdk"
)

func newImageList() *cobra.Command {
	c := &cobra.Command{Use: "list", Short: "List the images in the built-in registry"}
	var usage string
	list := func(ctx context.Context, access kubeconfig.Access, _ *sdk.Client) ([]image.ListedImage, error) {
		ctx, cancel := context.WithTimeout(ctx, commandTimeout)
		defer cancel()
		target, err := image.AnyTarget(ctx, access)
		if err != nil {
			return nil, err
		}
		usage = image.Servers{target}.Usage(ctx)
		return target.Registry(ctx).List(ctx)
	}
	return showCommand(c, list, func(out io.Writer, images []image.ListedImage) error {
		err := printImages(out, images)
		if usage != "" {
			c.PrintErrln(usage) // Scripts read the table.
		}
		return err
	})
}

func listImages(ctx context.Context, access kubeconfig.Access) ([]image.ListedImage, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	target, err := image.AnyTarget(ctx, access)
	if err != nil {
		return nil, err
	}
	return target.Registry(ctx).List(ctx)
}

func newImageRemove() *cobra.Command {
	var flags accessFlags
	confirm := cmdline.ConfirmFlags{TerminalOnly: true}
	c := &cobra.Command{
		Use:   "remove IMAGE...",
		Short: "Remove images from the built-in registry",
		Long: `Remove images from the cluster's built-in registry. Running pods are not affected, and
nodes keep the images that they have pulled until they need the disk space. The servers
free an image's space within seconds, unless something still needs the image. On a
terminal, the command asks for confirmation.`,
		Example:    "  muster image remove app:v1",
		SuggestFor: []string{"delete", "rm"},
		Args:       cmdline.MinArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			if err := confirm.AskAbout(c, "This removes "+strings.Join(args, ", ")+" from the built-in registry."); err != nil {
				return err
			}
			return flags.call(c.Context(), func(ctx context.Context, _ clusterv1.ClusterServiceClient, a kubeconfig.Access) error {
				target, err := image.AnyTarget(ctx, a)
				if err != nil {
					return err
				}
				registry := target.Registry(ctx)
				for _, image := range args {
					if err := registry.Remove(image); err != nil {
						return err
					}
					_, _ = fmt.Fprintf(c.OutOrStdout(), "%s removed\n", image)
				}
				return nil
			})
		},
	}
	flags.Add(c)
	confirm.AddYes(c)
	return c
}

func printImages(out io.Writer, images []image.ListedImage) error {
	w := columns.NewWriter(out)
	_, _ = fmt.Fprintln(w, "IMAGE\tSIZE\tDIGEST")
	for _, i := range images {
		size := "-"
		if i.Size > 0 {
			size = bytesize.Format(i.Size)
		}
		_, _ = fmt.Fprintf(w, "%s\t%s\t%s\n", i.Name, size, i.Digest)
	}
	return w.Flush()
}
