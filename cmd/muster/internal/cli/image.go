package cli

import (
	"errors"
	"runtime"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/image"
	clusterv1 "github.com/musterhq/muster/proto/muster/cluster/v1"
)

func newImage() *cobra.Command {
	c := &cobra.Command{Use: "image", Short: "Manage images in the cluster's built-in registry"}
	c.AddCommand(newImageLoad(), newImageList(), newImageRemove(), newImagePrune(), newImagePack())
	return c
}

func newImageLoad() *cobra.Command {
	var flags accessFlags
	c := &cobra.Command{
		Use:        "load FILE.tar...",
		SuggestFor: []string{"import", "push"},
		Short:      "Load OCI or Docker image archives into the built-in registry",
		Long: `Load the images in OCI or Docker archives into the cluster's built-in registry. Nodes
check this registry before an image's own registry, so pods can use the images under
their original names, even with imagePullPolicy: Never.

If you load a name again, containers that start afterwards run the new image on every
node, with any pull policy. Running containers keep their image.

Archives can be compressed with gzip or zstd. Use - to read from standard input.
Progress goes to standard error. A load has no time limit, but a server that makes no
progress for a minute is skipped.`,
		Example: `  docker save -o app.tar app:v1 && muster image load app.tar
  docker save app:v1 | muster image load -`,
		Args: cmdline.MinArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			access, client, err := flags.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			targets, err := image.UserTargets(c.Context(), clusterv1.NewClusterServiceClient(client.Conn()), access)
			if err != nil {
				return err
			}
			meter := &image.Progress{Out: c.ErrOrStderr()}
			if cmdline.CanRedraw(meter.Out) {
				meter.Width = cmdline.TerminalWidth(meter.Out)
			}
			return image.Load(c.Context(), args, targets, c.OutOrStdout(), meter)
		},
	}
	flags.Add(c)
	return c
}

func newImagePack() *cobra.Command {
	spec := image.Spec{Platform: v1.Platform{OS: "linux", Architecture: runtime.GOARCH}}
	var output string
	c := &cobra.Command{
		Use:     "pack",
		Short:   "Build an image archive from files, without a container tool",
		Example: `  muster image pack --image app:v1 --file ./app:/app --entrypoint /app --output app.tar`,
		Args:    cmdline.NoArgs,
		RunE: func(*cobra.Command, []string) error {
			if spec.Name == "" || (len(spec.Files) == 0 && spec.Base == "") {
				return cmdline.UsageError(errors.New("an image needs a name (--image) and content (--file or --base)"))
			}
			return image.Pack(spec, output)
		},
	}
	f := c.Flags()
	f.StringVar(&spec.Name, "image", "", "`NAME:TAG` of the image")
	f.StringVar(&spec.Base, "base", "", "`FILE` to build on: an image archive (from docker save or muster image pack), whose settings are inherited, or a root file system archive")
	f.StringArrayVar(&spec.Files, "file", nil, "file to add to the image, as `SOURCE:/TARGET` (repeatable)")
	f.StringArrayVar(&spec.Links, "link", nil, "symbolic link to add to the image, as `/LINK=TARGET` (repeatable)")
	f.StringArrayVar(&spec.Dirs, "dir", nil, "world-writable directory to create in the image (repeatable)")
	f.StringArrayVar(&spec.Entrypoint, "entrypoint", nil, "entrypoint of the image; repeat the flag for each argument; clears the base image's default arguments")
	f.StringArrayVar(&spec.Command, "command", nil, "default arguments of the image (CMD); repeat the flag for each argument")
	f.StringArrayVar(&spec.Env, "env", nil, "environment variable to set in the image, as `KEY=VALUE` (repeatable)")
	f.StringVar(&spec.User, "user", "", "`USER[:GROUP]` that containers run as, by name or ID (default: the base image's user, or root)")
	f.StringVarP(&output, "output", "o", "image.tar", "`FILE` to write the image archive to")
	return c
}
