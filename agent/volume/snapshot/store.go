package snapshot

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/linux/safedir"
)

// The layout of the snapshots directory. See DESIGN.md.
const (
	// Dir is the entry of the volumes directory that holds the snapshots.
	Dir          = ".snapshots"
	readyPrefix  = ".ready-"
	dataName     = "data"
	recordName   = "snapshot.json"
	recordFormat = 1
)

var (
	errInProgress  = errors.New("the snapshot is being created or deleted")
	errNeeded      = errors.New("a volume is still being created from the snapshot")
	errOtherVolume = errors.New("the handle belongs to a snapshot of another volume")
	errLost        = errors.New("its data is not on this node, so this PVC has no data yet. " +
		"Mount the disk that has the snapshot, or create another PVC from a different snapshot or from a backup")
)

// record describes a snapshot.
type record struct {
	Format int           `json:"format"`
	Volume string        `json:"volume"`
	Claim  string        `json:"claim,omitempty"` // for administrators
	Time   time.Time     `json:"time"`
	Size   int64         `json:"size"`
	Pause  time.Duration `json:"pause"`
}

func (m *Manager) path(handle string) string { return filepath.Join(m.cfg.Local.Dir, Dir, handle) }

func (m *Manager) read(handle string) (r record, err error) {
	content, err := os.ReadFile(filepath.Join(m.path(handle), recordName))
	if err != nil {
		return r, err
	}
	if json.Unmarshal(content, &r) != nil || r.Format != recordFormat {
		return r, fmt.Errorf("the record of snapshot %s is damaged, or was written by a newer version", m.path(handle))
	}
	return r, nil
}

// reserve gives the caller exclusive access to snapshots.
func (m *Manager) reserve(handles ...string) (release func(), err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, handle := range handles {
		if m.readers[handle] > 0 {
			return nil, errNeeded
		}
		if m.reserved[handle] {
			return nil, errInProgress
		}
	}
	for _, handle := range handles {
		m.reserved[handle] = true
	}
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		for _, handle := range handles {
			delete(m.reserved, handle)
		}
	}, nil
}

// create takes the snapshots that do not exist yet. volumes maps their handles to those of their volumes.
func (m *Manager) create(ctx context.Context, volumes map[string]string) (map[string]record, error) {
	records, missing, err := m.existing(volumes)
	if err != nil || len(missing) == 0 {
		return records, err
	}
	release, err := m.reserve(missing...)
	if err != nil {
		return nil, err
	}
	defer release()
	// Another call may have finished in the meantime.
	if records, missing, err = m.existing(volumes); err != nil || len(missing) == 0 {
		return records, err
	}
	batch := m.scratch()
	defer m.discard(batch)
	targets := make([]*target, len(missing))
	for i, handle := range missing {
		targets[i] = m.newTarget(volumes[handle], filepath.Join(batch, handle, dataName))
	}
	if err := m.takeLasting(ctx, targets, space.Request{Kind: space.Snapshot}, nil); err != nil {
		return nil, err
	}
	for i, t := range targets {
		size, _ := safedir.Usage(t.Dir) // A partial count is good enough.
		r := record{Format: recordFormat, Volume: t.Handle, Claim: m.cfg.Local.Claim(t.Handle), Time: t.Time, Size: size.Bytes, Pause: t.Pause}
		content, err := json.Marshal(r)
		if err != nil {
			return nil, err
		}
		if err := os.WriteFile(filepath.Join(filepath.Dir(t.Dir), recordName), content, 0o600); err != nil {
			return nil, err
		}
		records[missing[i]] = r
	}
	return records, m.commit(batch)
}

func (m *Manager) existing(volumes map[string]string) (records map[string]record, missing []string, err error) {
	if err := m.publish(); err != nil {
		return nil, nil, err
	}
	records = map[string]record{}
	for _, handle := range slices.Sorted(maps.Keys(volumes)) {
		switch r, err := m.read(handle); {
		case errors.Is(err, fs.ErrNotExist):
			missing = append(missing, handle)
		case err != nil:
			return nil, nil, err
		case r.Volume != volumes[handle]:
			return nil, nil, fmt.Errorf("snapshot %s: %w", handle, errOtherVolume)
		default:
			records[handle] = r
		}
	}
	return records, missing, nil
}

// commit makes all snapshots of a batch exist with one rename. Otherwise a retry after a crash could complete
// the group with snapshots of another instant.
func (m *Manager) commit(batch string) error {
	if err := os.MkdirAll(m.path(""), 0o700); err != nil {
		return err
	}
	if err := directory.Sync(batch); err != nil {
		return err
	}
	if err := durable.RenameNoSync(batch, m.path(readyPrefix+rand.Text())); err != nil {
		return err
	}
	return m.publish()
}

// publish moves the snapshots of committed batches to their own paths, durably.
func (m *Manager) publish() error {
	m.publishing.Lock()
	defer m.publishing.Unlock()
	batches, err := os.ReadDir(m.path(""))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, batch := range batches {
		if !strings.HasPrefix(batch.Name(), readyPrefix) {
			continue
		}
		dir := m.path(batch.Name())
		snapshots, err := os.ReadDir(dir)
		if err = errors.Join(err, durable.SyncDir(m.path(""))); err != nil {
			return err
		}
		for _, s := range snapshots {
			if err := durable.RenameNoSync(filepath.Join(dir, s.Name()), m.path(s.Name())); err != nil {
				return err
			}
		}
		if err := errors.Join(durable.SyncDir(m.path("")), os.Remove(dir)); err != nil {
			return err
		}
	}
	return nil
}

func (m *Manager) delete(handle string) error {
	release, err := m.reserve(handle)
	if err != nil {
		return err
	}
	defer release()
	if err := m.publish(); err != nil {
		return err
	}
	if _, err := os.Lstat(m.path(handle)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if awaited, known := m.cfg.Awaited(handle); !known {
		return errStarting
	} else if awaited {
		return errNeeded
	}
	gone := m.scratch()
	if err := os.MkdirAll(filepath.Dir(gone), 0o700); err != nil {
		return err
	}
	// A partially deleted snapshot must not be mistaken for a complete one, even after a power cut.
	if err := errors.Join(durable.RenameNoSync(m.path(handle), gone), durable.SyncDir(m.path(""))); err != nil {
		return err
	}
	_ = directory.Remove(filepath.Join(gone, dataName)) // This is fast for a subvolume.
	m.discard(gone)
	return nil
}

// open returns the tree of a snapshot, and prevents its deletion until release.
func (m *Manager) open(handle string) (dir string, release func(), err error) {
	if err := checkHandle(handle); err != nil {
		return "", nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.reserved[handle] {
		return "", nil, errInProgress
	}
	if _, err := m.read(handle); errors.Is(err, fs.ErrNotExist) {
		return "", nil, fmt.Errorf("snapshot %s: %w", handle, errLost)
	} else if err != nil {
		return "", nil, err
	}
	m.readers[handle]++
	return filepath.Join(m.path(handle), dataName), func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.readers[handle]--
		if m.readers[handle] == 0 {
			delete(m.readers, handle)
		}
	}, nil
}
