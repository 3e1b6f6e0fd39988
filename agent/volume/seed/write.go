package seed

import (
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path"
	"syscall"
	"time"
)

// writeNew creates the file with all its content, unless another pod has done that.
func (v version) writeNew(s Source) error {
	return v.publish(s, func(tmp string) error { return ignoreExisting(v.root.Link(tmp, v.path)) })
}

func (v version) writeRecord(r record) error {
	s := Source{Data: []byte(r.digest + " " + r.attributes), Mode: 0o644, UID: -1, GID: -1}
	return v.publish(s, func(tmp string) error { return v.root.Rename(tmp, v.recordPath()) })
}

func (v version) setAttributes(s Source) error {
	f, err := v.open(v.path, os.O_RDONLY)
	if err != nil {
		return err
	}
	return errors.Join(f.Chown(s.UID, s.GID), f.Chmod(s.Mode.Perm()), f.Close())
}

// publish writes a temporary file in the version's directory, and has name give the file its name.
func (v version) publish(s Source, name func(tmp string) error) error {
	tmp := path.Join(path.Dir(v.path), ".tmp-"+rand.Text())
	f, err := v.open(tmp, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	err = errors.Join(f.Chown(s.UID, s.GID), f.Chmod(s.Mode.Perm()), fill(f, s.Data), f.Close())
	if err == nil {
		err = name(tmp)
	}
	_ = v.root.Remove(tmp) // A rename has removed it already.
	if err != nil {
		return err
	}
	return v.syncDirectory(path.Dir(v.path))
}

func (v version) syncDirectory(name string) error {
	dir, err := v.root.OpenFile(name, os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// save copies the open file to another version, so that a rollback or a restore of its source gets the file again.
func (v version) save(from *os.File) (string, error) {
	dir := path.Dir(v.path) + ".replaced-" + time.Now().UTC().Format("20060102T150405.000000Z")
	saved := version{root: v.root, path: path.Join(dir, path.Base(v.path))}
	if err := v.root.Mkdir(dir, 0o755); err != nil {
		return "", err
	}
	err := saved.copyFrom(from)
	if err == nil {
		err = errors.Join(saved.writeRecord(v.readRecord()), v.syncDirectory("."))
	}
	if err != nil {
		saved.remove()
		return "", err
	}
	return saved.path, nil
}

// copyFrom creates the file with the content, the attributes and the time of another file.
func (v version) copyFrom(from *os.File) error {
	info, err := from.Stat()
	if err != nil {
		return err
	}
	to, err := v.open(v.path, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	owner := info.Sys().(*syscall.Stat_t)
	err = errors.Join(err, to.Chown(int(owner.Uid), int(owner.Gid)), to.Chmod(info.Mode().Perm()))
	return errors.Join(err, v.root.Chtimes(v.path, time.Time{}, info.ModTime()), to.Sync(), to.Close())
}

// fill truncates last, so that a reader never sees an empty file.
func fill(f *os.File, data []byte) error {
	if _, err := f.WriteAt(data, 0); err != nil {
		return err
	}
	return errors.Join(f.Truncate(int64(len(data))), f.Sync())
}
