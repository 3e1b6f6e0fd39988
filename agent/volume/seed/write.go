package seed

import (
	"crypto/rand"
	"errors"
	"io"
	"os"
	"path"
	"syscall"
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
	return v.syncDirectory()
}

func (v version) syncDirectory() error {
	dir, err := v.root.OpenFile(path.Dir(v.path), os.O_RDONLY|syscall.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func (v version) save(from *os.File, name string) error {
	to, err := v.open(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL)
	if err != nil {
		return err
	}
	_, err = io.Copy(to, from)
	if err := errors.Join(err, to.Sync(), to.Close()); err != nil {
		return errors.Join(err, v.root.Remove(name))
	}
	return v.syncDirectory()
}

// fill truncates last, so that a reader never sees an empty file.
func fill(f *os.File, data []byte) error {
	if _, err := f.WriteAt(data, 0); err != nil {
		return err
	}
	return errors.Join(f.Truncate(int64(len(data))), f.Sync())
}
