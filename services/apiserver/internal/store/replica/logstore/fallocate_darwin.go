package logstore

import "errors"

const keepSize = 0

// fallocate is unused on macOS, which runs only test clusters with their log in memory.
func fallocate(int, uint32, int64) error { return errors.ErrUnsupported }
