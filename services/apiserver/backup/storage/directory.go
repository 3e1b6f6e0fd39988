package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/model/diskpolicy"
)

// tmpSuffix marks a file that is being written.
const tmpSuffix = ".tmp"

// Directory implements Storage on a local directory, which Put creates if needed.
type Directory struct {
	Dir string
	// Free returns the bytes available in a directory.
	Free func(dir string) (uint64, error)
	// Reserved returns how many bytes of a directory's disk must stay free so that no pod is evicted. It may be nil.
	Reserved func(dir string) int64
}

// CheckSpace returns an error unless the disk has the given bytes free in addition to the reserve.
func (f *Directory) CheckSpace(bytes int64) error {
	free, err := f.Free(f.Dir)
	if need := diskpolicy.BackupFloor + uint64(bytes); err == nil && free < need {
		const format = "not enough disk space for backups: %d MiB are free on the disk of %s, and at least %d are needed; free space there"
		return fullError{fmt.Errorf(format, free>>20, f.Dir, need>>20)}
	}
	return err
}

// Location implements Storage.
func (f *Directory) Location() string { return f.Dir }

// Put implements Storage. It fails before the disk is full.
func (f *Directory) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	if err := os.MkdirAll(f.Dir, 0o700); err != nil {
		return err
	}
	path := filepath.Join(f.Dir, name)
	file, err := os.OpenFile(path+tmpSuffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	defer os.Remove(file.Name()) // already renamed on success
	if err := errors.Join(write(&reserveWriter{ctx: ctx, dir: f, file: file}), file.Sync(), file.Close()); err != nil {
		return err
	}
	if err := durable.RenameNoSync(file.Name(), path); err != nil {
		return err
	}
	return errors.Join(ignoreUnsupportedSync(durable.SyncDir(f.Dir)), ignoreUnsupportedSync(durable.SyncDir(filepath.Dir(f.Dir))))
}

// ignoreUnsupportedSync drops the error for a directory that can never be synced: SMB and some FUSE file
// systems lack the call, and the parent may be inaccessible. Otherwise every backup there would fail, and
// none would be pruned.
func ignoreUnsupportedSync(err error) error {
	if errors.Is(err, syscall.EINVAL) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// reserveWriter writes only while the reserve plus the file's size stays free, because the next Raft snapshot
// is as large as a backup.
type reserveWriter struct {
	ctx     context.Context
	dir     *Directory
	file    *os.File
	written int64
}

// Write checks the free space first.
func (s *reserveWriter) Write(p []byte) (int, error) {
	s.written += int64(len(p))
	if err := errors.Join(s.ctx.Err(), s.dir.CheckSpace(s.written+int64(len(p)))); err != nil {
		return 0, err
	}
	return s.file.Write(p)
}

// Open implements Storage.
func (f *Directory) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	file, err := os.Open(filepath.Join(f.Dir, name))
	if err != nil {
		return nil, err
	}
	// Drop the page cache, so that the read verifies the disk.
	dropCache(file)
	stop := context.AfterFunc(ctx, func() { _ = file.Close() })
	return closeHook{file, func() { stop() }}, nil
}

// closeHook calls after when it is closed.
type closeHook struct {
	io.ReadCloser
	after func()
}

// Close implements io.Closer.
func (c closeHook) Close() error {
	defer c.after()
	return c.ReadCloser.Close()
}

// List implements Storage.
func (f *Directory) List(_ context.Context, match func(string) bool) (files []File, err error) {
	entries, err := os.ReadDir(f.Dir)
	for _, e := range entries {
		if !e.Type().IsRegular() || !match(e.Name()) {
			continue
		}
		if info, err := e.Info(); err == nil { // otherwise it was just removed
			files = append(files, File{Name: e.Name(), Size: info.Size()})
		}
	}
	return files, err
}

// Remove implements Storage.
func (f *Directory) Remove(_ context.Context, name string) error {
	if err := os.Remove(filepath.Join(f.Dir, name)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Sweep implements Storage.
func (f *Directory) Sweep(ctx context.Context, match func(string) bool) error {
	left, err := f.List(ctx, func(name string) bool {
		name, ok := strings.CutSuffix(name, tmpSuffix)
		return ok && match(name)
	})
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, file := range left {
		err = errors.Join(err, f.Remove(ctx, file.Name))
	}
	return err
}
