package host

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/musterhq/muster/agent/logs/archive"
	"github.com/musterhq/muster/cmd/muster/internal/cli/cmdline"
)

// addLogArchiveFlags adds the flags that limit or disable a node's log archive.
func addLogArchiveFlags(c *cobra.Command, mebibytes *uint32, retention *time.Duration) {
	*retention = archive.DefaultRetention
	f := c.Flags()
	f.Uint32Var(mebibytes, "log-archive-size", archive.DefaultMaxBytes>>20,
		"disk space in `MiB` for this node's archive of rotated logs and the logs of deleted pods; 0 disables and deletes the archive")
	f.Var((*cmdline.Duration)(retention), "log-archive-retention",
		"`DURATION` for which this node archives rotated logs and the logs of deleted pods, such as 36h or 14d; 0 disables and deletes the archive")
}
