package host

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
	"github.com/musterhq/muster/services/apiserver"
)

// addBackupFlags adds the flags that configure automatic backups.
func addBackupFlags(c *cobra.Command, config *apiserver.BackupConfig) {
	f := c.Flags()
	f.DurationVar(&config.Every, "backup-every", apiserver.DefaultBackupInterval,
		"interval between automatic backups; 0 disables the schedule, but not muster backup now; with --backup-keep, the default is 12h")
	f.Lookup("backup-every").DefValue = time.Hour.String()
	f.IntVar(&config.Keep, "backup-keep", 0, "number of backups to keep; unless you set it, a destination keeps hourly, daily and weekly backups instead")
	f.StringVar(&config.Storage.Location, "backup-to", "", "`DESTINATION` for backups: a directory, or s3://BUCKET/PREFIX (default: the backups directory in the server's data directory)")
	f.BoolVar(&config.Volumes, "backup-volumes", true, "include the data of local volumes and the built-in registry in backups; takes effect only if --backup-to is set")
	f.IntVar(&config.VerifyMiB, "backup-verify-mib", 1024,
		"most MiB of stored volume data that a server reads back every 12 hours, and for muster backup now, to find damage; 0 disables that")
	cmdline.AddS3Flags(c, &config.Storage.S3)
}
