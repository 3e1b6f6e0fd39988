package durable

import "io"

// syncInterval takes 0.4 s to sync on a 10 MB/s memory card, and costs a fast disk almost nothing.
const syncInterval = 4 << 20 // bytes

// SyncFile is the part of os.File that SyncWriter uses.
type SyncFile interface {
	io.Writer
	Sync() error
}

// SyncWriter syncs a large file every 4 MiB; the caller syncs the remainder. Otherwise the kernel buffers the
// whole file until the final sync, which stalls every other sync on the disk. That includes the Raft log's,
// and a leader that stalls for a second steps down.
type SyncWriter struct {
	File     SyncFile
	unsynced int
}

// Write implements io.Writer.
func (w *SyncWriter) Write(p []byte) (int, error) {
	n, err := w.File.Write(p)
	w.unsynced += n
	if err != nil || w.unsynced < syncInterval {
		return n, err
	}
	w.unsynced = 0
	return n, w.File.Sync()
}
