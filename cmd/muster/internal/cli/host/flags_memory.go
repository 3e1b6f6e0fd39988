package host

import (
	"github.com/spf13/cobra"

	"github.com/musterhq/muster/internal/process/budget"
)

// volumeMemory is the flag for the memory pool of operations on volumes. A server and a node in one process share it.
type volumeMemory struct{ mib int }

func (f *volumeMemory) add(c *cobra.Command) {
	c.Flags().Var(newMebibytes(&f.mib, 0), "volume-memory",
		"memory in `MiB` that the backups, restores, snapshots and other volume operations of this process share, and of which "+
			"one operation gets at most half; 0 means a quarter of the machine's memory, but at least 1 GiB")
}

func (f *volumeMemory) apply() { budget.SetPoolSize(int64(f.mib) << 20) }
