package cli

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/grpccall"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/cmd/muster/internal/client/volume/backuprestore"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

func newHostPathRestore() *cobra.Command {
	var flags accessFlags
	var keyFile string
	request := &volumev1.RestoreHostPathRequest{}
	c := &cobra.Command{
		Use:   "restore PATH",
		Short: "Restore a node's directory from another cluster's backup",
		Long: `Restore a directory from a backup that needs --key-file. For this cluster's backups, use
muster restore /PATH.

Nothing is overwritten: the target must be missing or empty, and no running pod may mount
it. The directory appears only when it is complete. If you interrupt the command, run it
again.`,
		Example: `  muster backup host-path restore /srv/postgres --key-file recovery.key --to-node worker2`,
		Args:    cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) (err error) {
			if request.Path, err = hostPathArgument(args[0]); err != nil {
				return err
			}
			if request.Keys, err = readKeyFile(keyFile); err != nil {
				return err
			}
			return restoreHostPath(c, &flags, request)
		},
	}
	flags.Add(c)
	f := c.Flags()
	f.StringVar(&request.Node, "node", "", "`NODE` that had the directory, if the backup has the path of several nodes")
	f.StringVar(&request.TargetPath, "to", "", "`DIRECTORY` to create on the node (default: PATH)")
	f.StringVar(&request.TargetNode, "to-node", "", "`NODE` to restore the directory on (default: the node that had it)")
	f.StringVar(&request.Backup, "from", "", "`BACKUP` to restore, from muster backup list (default: the newest in which the directory has data)")
	f.StringVar(&keyFile, "key-file", "", "recovery key `FILE`, for a backup of another cluster")
	return c
}

func restoreHostPath(c *cobra.Command, flags *accessFlags, request *volumev1.RestoreHostPathRequest) error {
	_, client, err := flags.Connect()
	if err != nil {
		return err
	}
	defer client.Close()
	stream, err := volumev1.NewRestoreServiceClient(client.Conn()).RestoreHostPath(c.Context(), request)
	if err != nil {
		return grpccall.Wrap("restore", err)
	}
	return backuprestore.Print(c.OutOrStdout(), cmdline.Progress(c), nil, false, func() (*volumev1.RestoreNamespaceResponse, error) {
		r, err := stream.Recv()
		return r.GetStep(), err
	})
}

func newHostPathAccept() *cobra.Command {
	var flags accessFlags
	c := &cobra.Command{
		Use:   "accept PATH",
		Short: "Let pods start without the lost data of a host path",
		Long: `A pod waits while one of its host paths lacks the data that it had at its last backup,
or before the cluster was restored. This command ends that wait on all nodes, so the pods
start on an empty directory. Backups of the path resume, and its older backups expire.`,
		Args: cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			dir, err := hostPathArgument(args[0])
			if err != nil {
				return err
			}
			_, client, err := flags.Connect()
			if err != nil {
				return err
			}
			defer client.Close()
			changed, err := backupclient.AcceptHostPath(c.Context(), client, dir)
			if err != nil {
				return err
			}
			if changed == 0 {
				return errors.New("no pod waits for the data of " + dir + ": check the path in `muster status`")
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "pods no longer wait for the data of %s\n", dir)
			return err
		},
	}
	flags.Add(c)
	return c
}
