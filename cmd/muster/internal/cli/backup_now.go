package cli

import (
	"cmp"
	"errors"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/cmd/muster/internal/client/cluster/backupclient"
	backupv1 "github.com/musterhq/muster/proto/muster/backup/v1"
)

func newBackupNow() *cobra.Command {
	var flags accessFlags
	c := &cobra.Command{
		Use:        "now",
		SuggestFor: []string{"create", "take", "run"},
		Short:      "Take a backup to every destination and verify it",
		Long: `Take a backup to every destination, and wait for the test restore of each. The
command shows the progress of the volumes, and lists those that are not covered.
It fails if the backup of a local volume fails or has to be skipped. It also repairs
repositories in which damage was found.

The schedule restarts from the backup. The backup displaces a scheduled backup only in a
destination that keeps a fixed number. The servers finish the backup even if you interrupt
this command.

To save a file on this machine instead, use ` + "`muster backup save`" + `.`,
		Args: cmdline.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return flags.backups(func(client backupv1.BackupServiceClient) error { return takeBackup(c, client) })
		},
	}
	flags.Add(c)
	return c
}

// takeBackup backs up to every destination, and prints the results.
func takeBackup(c *cobra.Command, client backupv1.BackupServiceClient) error {
	s, err := backupclient.Now(c.Context(), client, c.OutOrStdout(), cmdline.Progress(c))
	if s == nil {
		return err
	}
	s, unread := backupclient.Call(c.Context(), "get backup status", client.GetStatus, &backupv1.GetStatusRequest{Volumes: true, HostPaths: true})
	if unread != nil {
		return errors.Join(err, unread)
	}
	defer warnIfKeyNotFetched(c, s)
	return errors.Join(cmp.Or(err, failedVolumes(s)), printVolumeBackups(c.OutOrStdout(), s))
}
