package snapshotstore

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/process/failpoint"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
)

// syncEvery is how many bytes of a snapshot are written between syncs. A single sync at the end would stall
// the log's syncs.
const syncEvery = 4 << 20

// sink is a snapshot that is being written. Raft uses it from one goroutine.
type sink struct {
	store    *Store
	dir      string
	file     *os.File
	cipher   *encrypter    // writes to file
	buffer   *bufio.Writer // writes to cipher
	unsynced int
	meta     raft.SnapshotMeta
	closed   bool
	borrowed bool // uses the space of the ballast
}

// ID of the snapshot.
func (k *sink) ID() string { return k.meta.ID }

// Write adds to the state.
func (k *sink) Write(p []byte) (int, error) {
	failpoint.Hit("replica/snapshot/block")
	n, err := k.buffer.Write(p)
	k.meta.Size += int64(n)
	k.unsynced += n
	if err == nil && k.unsynced >= syncEvery {
		k.unsynced = 0
		err = errors.Join(k.buffer.Flush(), k.file.Sync())
		failpoint.Hit("replica/snapshot/part-synced")
	}
	if err != nil {
		return n, fmt.Errorf("write snapshot: %w", err)
	}
	return n, nil
}

// Close verifies the snapshot and makes it the newest. Raft restores it or compacts the log only afterwards.
func (k *sink) Close() error {
	if k.closed {
		return nil
	}
	k.closed = true
	defer k.end()
	err := k.finish()
	if err != nil {
		_ = os.RemoveAll(k.dir)
		return fmt.Errorf("finish snapshot %s: %w", k.meta.ID, err)
	}
	failpoint.Hit("replica/snapshot/finished")
	k.store.newestSize.Store(k.meta.Size)
	k.store.reap(snapshotsKept)
	return nil
}

// end runs when the snapshot has been finished or removed.
func (k *sink) end() {
	if k.borrowed {
		k.store.repay()
	}
	k.store.count(-1)
}

// finish orders its steps so that a crash leaves either a temporary directory or a complete snapshot.
func (k *sink) finish() error {
	err := errors.Join(k.buffer.Flush(), k.cipher.Close())
	failpoint.Hit("replica/snapshot/ended")
	err = errors.Join(err, k.file.Sync())
	failpoint.Hit("replica/snapshot/synced")
	var text []byte
	if err == nil {
		text, err = k.describe()
	}
	if err := errors.Join(err, k.file.Close()); err != nil {
		return err
	}
	failpoint.Hit("replica/snapshot/verified")
	if err := durable.ReplaceFile(filepath.Join(k.dir, metaFile), text, 0o600); err != nil { // syncs the directory too
		return err
	}
	failpoint.Hit("replica/snapshot/described")
	if err := durable.RenameNoSync(k.dir, strings.TrimSuffix(k.dir, tmpSuffix)); err != nil {
		return err
	}
	failpoint.Hit("replica/snapshot/renamed")
	return durable.SyncDir(k.store.dir)
}

// describe verifies the written state, which may come from the leader, and returns the content of meta.json.
func (k *sink) describe() ([]byte, error) {
	written, err := k.store.decrypted(k.file, k.meta.ID, k.meta.Size)
	if err != nil {
		return nil, datadir.Unreadable(k.file.Name(), err)
	}
	if _, err := snapshotfile.Verify(written); err != nil {
		return nil, datadir.Unreadable(k.file.Name(), err)
	}
	return encodeMeta(k.meta)
}

// Cancel removes what was written.
func (k *sink) Cancel() error {
	if k.closed {
		return nil
	}
	k.closed = true
	defer k.end()
	return errors.Join(k.file.Close(), os.RemoveAll(k.dir))
}
