package snapshotstore

import (
	"bufio"
	"fmt"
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

// Restore replaces the state in store with a snapshot, in either the current or the legacy format.
func Restore(store *state.Store, from io.Reader) error {
	buffered := bufio.NewReader(from)
	begin, err := buffered.Peek(3)
	if err != nil {
		return fmt.Errorf("read snapshot: %w", err)
	}
	stream := io.Reader(buffered)
	if _, bare := snapshotfile.Starts(begin); !bare {
		if stream, err = snapshotfile.NewReader(buffered); err != nil {
			return err
		}
	}
	return store.Restore(stream)
}
