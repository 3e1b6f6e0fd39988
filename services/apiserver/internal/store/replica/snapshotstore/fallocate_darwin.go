package snapshotstore

import (
	"errors"
	"os"
)

// fallocate is unused on macOS, which runs only test clusters with their snapshots in memory.
func fallocate(*os.File, int64, int64) error { return errors.ErrUnsupported }
