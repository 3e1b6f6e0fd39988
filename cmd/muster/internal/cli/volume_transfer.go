package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/data"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumeclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/volumetransfer"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/internal/text/printable"
	transferv1 "github.com/musterhq/muster/proto/muster/transfer/v1"
	"github.com/musterhq/muster/sdk"
)

// transferFlags are the flags that import and export share.
type transferFlags struct {
	access    accessFlags
	namespace string
	output    cmdline.OutputFlag
}

func (f *transferFlags) add(c *cobra.Command) {
	f.access.KeepServer = true
	f.access.Add(c)
	f.output.Add(c)
	cmdline.AddNamespaceFlag(c, &f.namespace)
}

type transferFunc func(*sdk.Client, *volumetransfer.Progress) (volumetransfer.Result, error)

// run performs a transfer with progress, and prints its warnings.
func (f *transferFlags) run(c *cobra.Command, verb, claim string, transfer transferFunc) (volumetransfer.Result, error) {
	access, client, err := f.access.Connect()
	if err != nil {
		return volumetransfer.Result{}, err
	}
	defer client.Close()
	f.namespace = cmp.Or(f.namespace, access.Namespace, "default")
	progress, stop := volumetransfer.StartProgress(c.ErrOrStderr(), cmdline.IsTerminal(c.ErrOrStderr()))
	result, err := transfer(client, progress)
	stop()
	if err != nil {
		return result, fmt.Errorf("%s PVC %s/%s: %w", verb, f.namespace, claim, err)
	}
	for _, warning := range result.Warnings { // They are part of the result, so --quiet keeps them.
		_, _ = fmt.Fprintln(c.Root().ErrOrStderr(), "Warning:", printable.Escape(warning))
	}
	return result, nil
}

func (f *transferFlags) print(out io.Writer, r volumetransfer.Result, done, where string) error {
	return f.output.Print(out, r, func(out io.Writer) error {
		files := "files"
		if r.Files == 1 {
			files = "file"
		}
		_, err := fmt.Fprintf(out, "%s %d %s (%s) %s\n", done, r.Files, files, bytesize.Format(r.Bytes), where)
		return err
	})
}

func newVolumeImport() *cobra.Command {
	var f transferFlags
	confirm := cmdline.ConfirmFlags{TerminalOnly: true}
	start := &transferv1.ImportStart{}
	c := &cobra.Command{
		Use:   "import PVC SOURCE",
		Short: "Copy a directory or a tar archive into a PVC",
		Long: `Copy a directory or a tar archive into the local volume of a PersistentVolumeClaim (PVC),
with owners, modes, times, links and extended attributes. SOURCE is a directory, an
archive, or - for standard input. An archive may be compressed with gzip, zstd or bzip2.

The PVC may be Pending, and --size creates it. No pod may use the PVC, and pods that are
created during the import wait. The volume gets all of the data, or stays as it was.
If one pod needs several PVCs, import them with the same --node.

You need permission to create pods in the namespace. What its Pod Security level forbids,
such as device files, is omitted with a warning.`,
		Example: `  muster volume import data-db-0 /var/lib/docker/volumes/db/_data -n shop --size 10Gi

  # Replace a volume's data
  muster volume import data-db-0 db.tar.gz -n shop --overwrite

  # Copy from a Docker container
  docker cp db:/var/lib/mysql/. - | muster volume import data-db-0 - -n shop`,
		Args: cmdline.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			size, err := resource.ParseQuantity(start.GetSize())
			switch {
			case start.GetSize() != "" && (err != nil || size.Sign() <= 0):
				return cmdline.UsageError(fmt.Errorf("--size %s: must be a quantity such as 10Gi", start.GetSize()))
			case start.GetStorageClass() != "" && start.GetSize() == "":
				return cmdline.UsageError(errors.New("--storage-class applies to a new PVC, so it requires --size"))
			case args[1] == volumetransfer.Standard && cmdline.IsTerminal(c.InOrStdin()):
				return cmdline.UsageError(errors.New("standard input is a terminal: pipe an archive into the command, or name a file"))
			}
			if start.GetOverwrite() {
				plan := "This deletes all data in PVC " + args[0] + inNamespace(f.namespace) + " once the import is complete."
				if err := confirm.AskAbout(c, plan); err != nil {
					return err
				}
			}
			result, err := f.run(c, "import into", args[0],
				func(client *sdk.Client, progress *volumetransfer.Progress) (volumetransfer.Result, error) {
					source, err := volumetransfer.OpenSource(args[1], cmdline.Stdin(c), progress)
					if err != nil {
						return volumetransfer.Result{}, err
					}
					defer source.Close()
					start.Namespace, start.Claim = f.namespace, args[0]
					result, err := volumetransfer.Import(c.Context(), transferv1.NewTransferServiceClient(client.Conn()), start, source, progress)
					if err == nil && args[1] != volumetransfer.Standard {
						data.NoteImport(c.Context(), client, f.namespace, args[0], args[1])
					}
					return result, err
				})
			if err != nil {
				return err
			}
			if result.TrashID != "" {
				c.PrintErrf("The former data is in the trash. To bring it back, run: muster restore pvc/%s -n %s --at %s\n",
					result.PVC, result.Namespace, printable.Escape(volumeclient.TrashPoint(result.Node, result.TrashID)))
			}
			where := fmt.Sprintf("into PVC %s/%s on node %s", result.Namespace, result.PVC, result.Node)
			return f.print(c.OutOrStdout(), result, "imported", where)
		},
	}
	f.add(c)
	confirm.AddYes(c)
	flags := c.Flags()
	flags.BoolVar(&start.Overwrite, "overwrite", false,
		"move the data that the volume has to the trash, once the import is complete; asks on a terminal")
	flags.StringVar(&start.Size, "size", "", "create the PVC with this `SIZE`, such as 10Gi, if it does not exist")
	flags.StringVar(&start.StorageClass, "storage-class", "", "`NAME` of the StorageClass of a new PVC (default: the default class)")
	flags.StringVar(&start.Node, "node", "",
		"`NAME` of the node for a PVC that has no volume yet (default: the node with the most free space)")
	flags.Uint32Var(&start.StripComponents, "strip-components", 0, "remove this `NUMBER` of leading directories from each path in the source")
	return c
}

func newVolumeExport() *cobra.Command {
	var f transferFlags
	var overwrite bool
	c := &cobra.Command{
		Use:   "export PVC DESTINATION",
		Short: "Copy the files of a PVC into a directory or a tar archive",
		Long: `Copy the files in the local volume of a PersistentVolumeClaim (PVC), with owners, modes,
times, links and extended attributes. The export shows the volume at one instant, even
while pods write to it.

DESTINATION is an archive whose name ends in .tar, .tar.gz, .tgz or .tar.zst, a new or
empty directory, or - for an uncompressed archive on standard output. A file or directory
gets its name only when it is complete. Only root keeps the owners in a directory.

You need permission to create pods in the namespace.`,
		Example: `  muster volume export data-db-0 db.tar.zst -n shop

  # Copy a volume to another cluster
  muster volume export data-db-0 - --context old | muster volume import data-db-0 - --size 10Gi`,
		Args: cmdline.ExactArgs(2),
		RunE: func(c *cobra.Command, args []string) error {
			out := c.OutOrStdout()
			if args[1] == volumetransfer.Standard {
				if cmdline.IsTerminal(out) {
					return cmdline.UsageError(errors.New("standard output is a terminal: redirect it, or name a file"))
				}
				out = c.ErrOrStderr()
			}
			to, err := volumetransfer.NewDestination(args[1], c.OutOrStdout(), overwrite)
			if err != nil {
				return err
			}
			result, err := f.run(c, "export", args[0],
				func(client *sdk.Client, progress *volumetransfer.Progress) (volumetransfer.Result, error) {
					request := &transferv1.ExportRequest{Namespace: f.namespace, Claim: args[0]}
					return volumetransfer.Export(c.Context(), transferv1.NewTransferServiceClient(client.Conn()), request, to, progress)
				})
			if err != nil {
				return err
			}
			return f.print(out, result, "exported", fmt.Sprintf("from PVC %s/%s", result.Namespace, result.PVC))
		},
	}
	f.add(c)
	c.Flags().BoolVar(&overwrite, "overwrite", false, "replace an existing archive file, once the export is complete")
	return c
}
