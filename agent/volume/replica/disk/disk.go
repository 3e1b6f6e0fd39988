// Package disk keeps the copies of volumes, and the records about them, in a node's volumes directory.
package disk

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/projectquota"
	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/agent/volume/space"
	"github.com/musterhq/muster/internal/linux/durable"
)

// The entries of the volumes directory. Their dots keep them from being listed as volumes.
const (
	// CopiesDir has the records, and a directory for each copy with the entries data and journal.
	CopiesDir = ".copies"
	// AsideDir has the data that was set aside.
	AsideDir = ".diverged"
)

// asideTime is the format of the time in the names in AsideDir.
const asideTime = "20060102T150405Z"

// recordsVersion is the format of the records file.
const recordsVersion = 1

// Disk implements replica.Disk and replica.Store.
type Disk struct {
	Local     directory.Driver
	Snapshots Snapshots
	Space     *space.Keeper
	// Failure is replica.Config.DiskFailure. It may be nil.
	Failure func() error
}

type recordsFile struct {
	Version int                       `json:"version"`
	Volumes map[string]replica.Record `json:"volumes"`
}

func (d Disk) recordsPath() string { return filepath.Join(d.Local.Dir, CopiesDir, ".records.json") }

// Load implements replica.Store.
func (d Disk) Load() (map[string]replica.Record, error) {
	content, err := os.ReadFile(d.recordsPath())
	if err != nil {
		return nil, ignoreMissing(err)
	}
	var file recordsFile
	if err := json.Unmarshal(content, &file); err != nil {
		return nil, fmt.Errorf("decode %s: %w", d.recordsPath(), err)
	}
	if file.Version != recordsVersion {
		return nil, fmt.Errorf("%s has format %d, which this version cannot read", d.recordsPath(), file.Version)
	}
	return file.Volumes, nil
}

// Save implements replica.Store.
func (d Disk) Save(records map[string]replica.Record) error {
	content, err := json.Marshal(recordsFile{Version: recordsVersion, Volumes: records})
	if err != nil {
		return err
	}
	if err := d.ensure(filepath.Dir(d.recordsPath())); err != nil {
		return err
	}
	return durable.ReplaceFile(d.recordsPath(), content, 0o600)
}

// ensure durably creates a directory below the volumes directory.
func (d Disk) ensure(dir string) error {
	if _, err := os.Lstat(dir); !errors.Is(err, os.ErrNotExist) {
		return err
	}
	mode := os.FileMode(0o711)
	if dir != d.Local.Dir {
		mode = 0o700
		if err := d.ensure(filepath.Dir(dir)); err != nil {
			return err
		}
	}
	if err := os.MkdirAll(dir, mode); err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(dir))
}

func (d Disk) home(v replica.Volume) string    { return filepath.Join(d.Local.Dir, CopiesDir, v.Handle) }
func (d Disk) journal(v replica.Volume) string { return filepath.Join(d.home(v), "journal") }

// path returns the directory of a place. For Aside it is a new name.
func (d Disk) path(v replica.Volume, at replica.Place) string {
	switch at {
	case replica.Copy:
		return filepath.Join(d.home(v), "data")
	case replica.Aside:
		name := fmt.Sprintf("%.200s-%s-%.4s", v.Handle, time.Now().UTC().Format(asideTime), rand.Text())
		return filepath.Join(d.Local.Dir, AsideDir, name)
	default:
		return d.Local.Path(v.Handle)
	}
}

// ParseAside returns the volume's handle and the time from a name in AsideDir. The time is zero for any other name.
func ParseAside(name string) (handle string, since time.Time) {
	parts := strings.Split(name, "-")
	if len(parts) < 3 {
		return name, time.Time{}
	}
	since, err := time.Parse(asideTime, parts[len(parts)-2])
	if err != nil {
		return name, time.Time{}
	}
	return strings.Join(parts[:len(parts)-2], "-"), since
}

// Has implements replica.Disk.
func (d Disk) Has(v replica.Volume, at replica.Place) (bool, error) {
	if err := directory.CheckHandle(v.Handle); err != nil {
		return false, err
	}
	_, err := os.Lstat(d.path(v, at))
	return err == nil, ignoreMissing(err)
}

// Move implements replica.Disk.
func (d Disk) Move(v replica.Volume, from, to replica.Place) (path string, err error) {
	if from == replica.Nowhere {
		path = d.path(v, to)
		err = d.Local.Fill(v.Handle, v.Size, func(string) error { return nil })
		return path, err
	}
	has, err := d.Has(v, from)
	if err != nil {
		return "", err
	}
	switch {
	case !has:
		err = ignoreMissing(directory.Sync(d.Local.Dir)) // The previous process may have ended before its sync.
	case to == replica.Nowhere && from == replica.Live:
		deleteErr := d.Local.Delete(v.Handle)
		syncErr := durable.SyncDir(d.Local.Dir)
		err = errors.Join(deleteErr, syncErr)
	case to == replica.Nowhere:
		err = directory.Remove(d.path(v, from))
	case to == replica.Live:
		limit(d.path(v, from), v.Size)
		path = d.path(v, to)
		err = d.Local.Install(d.path(v, from), v.Handle)
	default:
		path = d.path(v, to)
		err = d.rename(d.path(v, from), path)
	}
	if err != nil {
		return "", err
	}
	if from == replica.Copy {
		err = directory.Remove(d.home(v))
	}
	return path, err
}

func (d Disk) rename(from, to string) error {
	if err := d.ensure(filepath.Dir(to)); err != nil {
		return err
	}
	// A rename replaces only an empty directory.
	if err := unix.Rename(from, to); err != nil {
		return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
	}
	return directory.Sync(to)
}

// limit sets a directory's quota. A volume without a limit is better than none.
func limit(dir string, size int64) {
	if size > 0 {
		_ = projectquota.Limit(dir, size)
	}
}

func ignoreMissing(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
