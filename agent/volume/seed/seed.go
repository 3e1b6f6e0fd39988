// Package seed maintains writable files that begin as copies of a source.
//
// A volume has one directory for each version of a file, so an update and its rollback never take a file from a running
// pod. Versions with the same source are hard links, so they share what the containers write. Containers may control the
// volume, so no path in it is trusted.
package seed

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"
)

const (
	// recordName has a version's record. Its time is that of the version's last use.
	recordName = ".source"
	// useInterval is the precision of that time.
	useInterval = time.Hour
	// retention is how long an unused version lasts, if the version has nothing that is only there.
	retention = 24 * time.Hour
)

// Source is the content with which a file begins.
type Source struct {
	Data []byte
	Mode fs.FileMode
	// UID and GID are -1 for those of the agent.
	UID, GID int
	// KeepChanged prefers a file that a container has changed to new Data.
	KeepChanged bool
}

func (s Source) attributes() string { return fmt.Sprintf("%o %d:%d", s.Mode.Perm(), s.UID, s.GID) }

// record describes the source of a version.
type record struct{ digest, attributes string }

// File is one version of a file.
type File struct {
	// Volume is a host path, and Path has the form VERSION/NAME.
	Volume, Path string
	Source       Source
}

// Update creates the file, or overwrites it in place if its source has changed. If the source replaces what a container has
// written, Update returns the path in the volume that has that content.
func (f File) Update() (saved string, err error) {
	root, err := os.OpenRoot(f.Volume)
	if err != nil {
		return "", err
	}
	defer root.Close()
	v := version{root: root, path: f.Path}
	wanted := record{digest: digestOf(f.Source.Data), attributes: f.Source.attributes()}
	present := v.readRecord()
	switch {
	case !v.exists():
		present, saved, err = v.create(f.Source, wanted)
	case present.digest != wanted.digest && present.digest != "": // Without a record, the creation was interrupted.
		saved, err = v.overwrite(f.Source, wanted.digest)
	case present == wanted && time.Since(v.lastUse()) < useInterval:
		return "", nil
	}
	if err == nil && present.attributes != wanted.attributes { // Otherwise the attributes that a container has set stay.
		err = v.setAttributes(f.Source)
	}
	if err != nil {
		return "", err
	}
	return saved, v.writeRecord(wanted)
}

// Exists reports whether a container can mount the file.
func (f File) Exists() bool {
	root, err := os.OpenRoot(f.Volume)
	if err != nil {
		return false
	}
	defer root.Close()
	return version{root: root, path: f.Path}.exists()
}

func digestOf(data []byte) string { return fmt.Sprintf("%x", sha256.Sum256(data)) }

type version struct {
	root *os.Root
	path string
}

func (v version) recordPath() string { return path.Join(path.Dir(v.path), recordName) }

func (v version) exists() bool {
	info, err := v.root.Lstat(v.path)
	return err == nil && info.Mode().IsRegular()
}

func (v version) lastUse() time.Time { return v.timeOf(v.recordPath()) }

func (v version) timeOf(name string) time.Time {
	info, err := v.root.Lstat(name)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}

// open opens a regular file. A named pipe would block.
func (v version) open(name string, flag int) (*os.File, error) {
	f, err := v.root.OpenFile(name, flag|syscall.O_NONBLOCK, 0o600)
	if err != nil {
		return nil, err
	}
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil, errors.Join(fmt.Errorf("%s is not a regular file", name), f.Close())
	}
	return f, nil
}

// read returns the beginning of a file, which is longer than any source. An unreadable file is empty.
func (v version) read(name string) []byte {
	f, err := v.open(name, os.O_RDONLY)
	if err != nil {
		return nil
	}
	defer f.Close()
	data, _ := io.ReadAll(io.LimitReader(f, 2<<20)) // A part matches no digest.
	return data
}

func (v version) readRecord() record {
	digest, attributes, _ := strings.Cut(string(v.read(v.recordPath())), " ")
	return record{digest: digest, attributes: attributes}
}

func (v version) source() string { return v.readRecord().digest }

func (v version) isChanged() bool { return digestOf(v.read(v.path)) != v.source() }

func (v version) sharesFile(other version) bool {
	a, errA := v.root.Lstat(v.path)
	b, errB := v.root.Lstat(other.path)
	return errA == nil && errB == nil && os.SameFile(a, b)
}

// others returns the other versions, beginning with the file that was written last.
func (v version) others() (others []version) {
	entries, _ := fs.ReadDir(v.root.FS(), ".") // The writes that follow report a broken volume.
	for _, e := range entries {
		other := version{root: v.root, path: path.Join(e.Name(), path.Base(v.path))}
		if other.path != v.path && other.exists() && other.source() != "" {
			others = append(others, other)
		}
	}
	slices.SortStableFunc(others, func(a, b version) int { return b.timeOf(b.path).Compare(a.timeOf(a.path)) })
	return others
}

// create returns the record of the file that the version gets.
func (v version) create(s Source, wanted record) (_ record, saved string, _ error) {
	_ = v.root.Remove(v.path) // A pod without the source, such as that of a copy, has mounted an empty directory.
	if err := v.root.MkdirAll(path.Dir(v.path), 0o755); err != nil {
		return wanted, "", err
	}
	others := v.others()
	defer v.removeUnused(others)
	kept := slices.IndexFunc(others, func(other version) bool { return other.source() == wanted.digest })
	if changed := slices.IndexFunc(others, version.isChanged); s.KeepChanged && changed >= 0 {
		kept = changed
	}
	if kept >= 0 {
		return others[kept].readRecord(), "", ignoreExisting(v.root.Link(others[kept].path, v.path))
	}
	if len(others) > 0 && others[0].isChanged() {
		saved = others[0].path
	}
	return wanted, saved, v.writeNew(s)
}

// ignoreExisting accepts that another pod has created the version first.
func ignoreExisting(err error) error {
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// removeUnused removes the old versions that have their source's content, or the file of a version that stays.
func (v version) removeUnused(others []version) {
	staying := []version{v}
	for _, other := range others {
		if time.Since(other.lastUse()) > retention && (!other.isChanged() || slices.ContainsFunc(staying, other.sharesFile)) {
			other.remove()
		} else {
			staying = append(staying, other)
		}
	}
}

// remove ignores errors, because what remains is only wasted space.
func (v version) remove() {
	for _, name := range []string{v.path, v.recordPath(), path.Dir(v.path)} {
		_ = v.root.Remove(name)
	}
}

func (v version) overwrite(s Source, digest string) (saved string, err error) {
	conflicts := v.isChanged() && digestOf(v.read(v.path)) != digest
	if conflicts && s.KeepChanged {
		return "", nil
	}
	f, err := v.open(v.path, os.O_RDWR)
	if err != nil {
		return "", err
	}
	defer f.Close()
	if conflicts {
		if saved, err = v.save(f); err != nil {
			return "", err
		}
	}
	for _, other := range v.others() {
		if v.sharesFile(other) { // Its record would no longer describe the file.
			other.remove()
		}
	}
	return saved, fill(f, s.Data)
}
