package trash

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/process/wait"
	trashv1 "github.com/musterhq/muster/proto/muster/trash/v1"
)

// Dir is in the volumes directory, and has a directory for each entry that expires.
const Dir = ".trash"

// DataDir is the subdirectory of an entry that has the data.
const DataDir = "data"

// The names of an entry's record. The name is the entry's state, because a rename needs no free space.
const (
	// pendingPrefix is followed by the inode number of the directory that is about to become DataDir.
	pendingPrefix = "pending-"
	keptRecord    = "entry.json"
	evictedRecord = "evicted.json"
)

func (t *Trash) path(id string, name ...string) string {
	return filepath.Join(t.cfg.Local.Dir, Dir, id, filepath.Join(name...))
}

// add creates an entry. move must give the directory of the entry's volume the name data.
func (t *Trash) add(e *trashv1.Entry, move func(data string) error) error {
	defer wait.Notify(t.changed) // The next scan also cleans up after a failure.
	t.mu.Lock()
	defer t.mu.Unlock()
	inode, err := inodeOf(t.cfg.Local.Path(e.GetVolume().GetHandle()))
	if err != nil {
		return err
	}
	pending := t.path(e.GetId(), pendingPrefix+inode)
	if err := t.writeRecord(pending, e); err != nil {
		return err
	}
	if err := move(t.path(e.GetId(), DataDir)); err != nil {
		return errors.Join(err, t.recover(e.GetId(), filepath.Base(pending)))
	}
	t.hasData.Store(true)
	wait.Notify(t.filled)
	return durable.Rename(pending, t.path(e.GetId(), keptRecord))
}

func (t *Trash) writeRecord(path string, e *trashv1.Entry) error {
	record, err := protojson.Marshal(e)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	if err := errors.Join(durable.SyncDir(t.cfg.Local.Dir), durable.SyncDir(t.path(""))); err != nil {
		return err
	}
	return durable.ReplaceFile(path, record, 0o600)
}

// cannotHold reports whether add failed because the disk is full, or because the volume is another file system.
func cannotHold(err error) bool {
	return durable.IsDiskFull(err) || errors.Is(err, unix.EBUSY) || errors.Is(err, unix.EXDEV)
}

func inodeOf(path string) (string, error) {
	var stat unix.Stat_t
	if err := unix.Lstat(path, &stat); err != nil {
		return "", &os.PathError{Op: "stat", Path: path, Err: err}
	}
	return strconv.FormatUint(stat.Ino, 10), nil
}

// recover completes an interrupted add if the volume's directory has arrived, and otherwise undoes it.
func (t *Trash) recover(id, pending string) error {
	inode, err := inodeOf(t.path(id, DataDir))
	switch {
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return err
	case err == nil && pending == pendingPrefix+inode:
		return durable.Rename(t.path(id, pending), t.path(id, keptRecord))
	}
	return t.drop(id)
}

// drop hands an entry to finishDeletions. Its data goes first, because that may be a subvolume.
func (t *Trash) drop(id string) error {
	t.discarded.Store(true)
	if err := t.cfg.Local.Discard(t.path(id, DataDir)); err != nil {
		return err
	}
	return t.cfg.Local.Discard(t.path(id))
}

// evict hands an entry's data to finishDeletions, and keeps its record for the list.
func (t *Trash) evict(id string) error {
	if err := durable.RenameNoSync(t.path(id, keptRecord), t.path(id, evictedRecord)); err != nil {
		return err
	}
	return t.cfg.Local.Discard(t.path(id, DataDir))
}

// scan returns the entries that expire, oldest first. The caller holds t.mu.
func (t *Trash) scan() (entries []*trashv1.Entry, _ error) {
	dirs, err := os.ReadDir(t.path(""))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	for _, dir := range dirs {
		e, err := t.load(dir.Name())
		if err != nil {
			t.cfg.Logger.Warn("reading an entry of the trash failed", "path", t.path(dir.Name()), "error", err)
		} else if e != nil {
			entries = append(entries, e)
		}
	}
	slices.SortFunc(entries, func(a, b *trashv1.Entry) int { return a.GetTime().AsTime().Compare(b.GetTime().AsTime()) })
	t.account(entries)
	return entries, nil
}

// account gives the entries their sizes, and updates the totals.
func (t *Trash) account(entries []*trashv1.Entry) {
	kept := map[string]bool{}
	for _, e := range entries {
		if !e.GetEvicted() {
			kept[e.GetId()], e.Bytes = true, t.sizes[e.GetId()]
		}
	}
	maps.DeleteFunc(t.sizes, func(id string, _ int64) bool { return !kept[id] })
	t.size.Store(t.yield(entries))
	t.hasData.Store(len(kept) > 0)
}

// load reads an entry, and finishes what a killed agent has begun with it. It returns nil if no entry is left.
func (t *Trash) load(id string) (*trashv1.Entry, error) {
	files, err := os.ReadDir(t.path(id))
	if err != nil {
		return nil, ignoreMissing(err)
	}
	has := map[string]bool{}
	for _, file := range files {
		if strings.HasPrefix(file.Name(), pendingPrefix) {
			if err := t.recover(id, file.Name()); err != nil {
				return nil, err
			}
			return t.load(id)
		}
		has[file.Name()] = true
	}
	switch {
	case has[evictedRecord]:
		if has[DataDir] {
			t.discarded.Store(true)
			err = t.cfg.Local.Discard(t.path(id, DataDir))
		}
		if err != nil {
			return nil, err
		}
		return t.readRecord(id, evictedRecord)
	case !has[DataDir]:
		return nil, t.drop(id)
	}
	return t.readRecord(id, keptRecord)
}

func (t *Trash) readRecord(id, name string) (*trashv1.Entry, error) {
	record, err := os.ReadFile(t.path(id, name))
	if err != nil {
		return nil, err
	}
	e := &trashv1.Entry{}
	if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(record, e); err != nil {
		return nil, fmt.Errorf("decode %s: %w", name, err)
	}
	if e.GetTime() == nil || e.GetExpires() == nil {
		return nil, fmt.Errorf("%s has no retention", name)
	}
	e.Id, e.Node, e.Path, e.Evicted = id, t.cfg.Node, t.path(id, DataDir), name == evictedRecord
	return e, nil
}

func ignoreMissing(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
