package host

import (
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/services/apiserver"
)

// addJournalFlags adds the flags that configure the change journal.
func addJournalFlags(c *cobra.Command, config *apiserver.HistoryConfig) {
	f := c.Flags()
	f.IntVar(&config.Days, "history-days", 14, "days to keep the history of changes and Events, at most 365; 0 disables the history on this server and deletes it")
	f.IntVar(&config.SizeMiB, "history-size", 256, "disk space for the history of changes and Events on this server, in `MiB`; 0 disables the history and deletes it")
}
