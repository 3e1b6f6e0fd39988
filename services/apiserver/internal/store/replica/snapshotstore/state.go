package snapshotstore

import (
	"io"
	"time"

	"github.com/hashicorp/raft"

	"github.com/musterhq/muster/internal/model/level"
	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Snapshot implements raft.FSMSnapshot for an image of the state.
type Snapshot struct{ *state.Image }

// Persist writes the image.
func (i Snapshot) Persist(to raft.SnapshotSink) error {
	header := snapshotfile.Header{Revision: i.Revision(), Index: i.Index(), Entries: i.Entries(), Time: time.Now().UTC()}
	if i.Level() >= level.Encryption {
		header.Level, header.LevelVersion = i.Level(), i.LevelVersion()
	}
	if err := snapshotfile.Write(to, header, i.Write); err != nil {
		_ = to.Cancel()
		return err
	}
	return to.Close()
}

// Release does nothing, because an image is only memory.
func (i Snapshot) Release() {}

// Restore replaces the state in store with a snapshot.
func Restore(store *state.Store, from io.Reader) error {
	stream, err := snapshotfile.NewReader(from)
	if err != nil {
		return err
	}
	return store.Restore(stream)
}
