package cli

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/access/kubeconfig"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	"github.com/musterhq/muster/internal/text/bytesize"
	"github.com/musterhq/muster/services/apiserver/backup"
	"github.com/musterhq/muster/services/apiserver/backup/storage"
)

func newBackupSave() *cobra.Command {
	var flags accessFlags
	var s backupclient.Saver
	var from string
	var encrypt bool
	c := &cobra.Command{
		Use:   "save FILE",
		Short: "Save a backup of the cluster's objects to a file on this machine",
		Long: `Save a backup of a running cluster to one checksummed file, in the same format as the
automatic backups. It contains all objects, including Secrets, but no volume data or
images. It includes every write that was acknowledged before the command started, and
does not block new writes.

If FILE is an existing backup, it is replaced only after the new backup has been
verified and synced to disk. Any other existing file is never overwritten.

The backup is encrypted with the recovery key, and also contains the CA and the cluster's
other keys. If the recovery key has not been fetched yet, the command first saves it next
to your kubeconfig, as ` + "`muster backup key`" + ` does.`,
		Example: "  muster backup save /backup/monday.snap",
		Args:    cmdline.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			s.Path = args[0]
			s.Unencrypted = !encrypt
			if storage.IsS3(s.Path) {
				return cmdline.UsageError(errors.New("FILE must be a local path: to back up to S3, run `muster backup setup s3://BUCKET/PREFIX`"))
			}
			if err := backup.CheckReplace(s.Path); err != nil {
				return fmt.Errorf("save snapshot: %w", err)
			}
			access, err := flags.Load()
			if err != nil {
				return err
			}
			if from != "" {
				access.GRPC = []string{from}
			}
			s.Kubeconfig = access.File
			summary, err := saveBackup(c.Context(), &flags, &s, access)
			if s.KeyFile != "" {
				_, _ = fmt.Fprintln(c.ErrOrStderr(), backupclient.KeySaved(s.KeyFile))
			}
			if err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "saved revision %d: %d objects, %s, sha256 %s\n",
				summary.Revision, summary.Objects(), bytesize.Format(summary.Size), summary.SHA256)
			return err
		},
	}
	flags.Add(c)
	c.Flags().StringVar(&from, "server", "",
		"gRPC address (`HOST:PORT`) of the server to take the backup from (default: any server in the kubeconfig)")
	c.Flags().BoolVar(&encrypt, "encrypt", true,
		"encrypt the backup with the recovery key; with --encrypt=false, the file has all Secrets unencrypted, and none of the cluster's keys")
	return c
}

func saveBackup(ctx context.Context, flags *accessFlags, s *backupclient.Saver, access kubeconfig.Access) (*backup.Summary, error) {
	client, err := flags.DialTo(access)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	flags.ReportWaiting(access, client.Server)
	return s.Save(ctx, client.Conn())
}
