package imageregistry

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"

	"github.com/opencontainers/go-digest"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// Directories of a store.
const (
	blobsDir     = "blobs"
	manifestsDir = "manifests"
	draftsDir    = "uploads"
)

// errNotFound means that no server has the content.
var errNotFound = errors.New("not found")

// store keeps content in files named by digest. Each is written as a draft, verified, synced and then
// renamed.
type store struct {
	dir string
	// limit of one blob, in bytes.
	limit int64
	// budget returns an error unless the disk has space for additional bytes. It may be nil.
	budget func(bytes int64) error
}

// admit returns an error if additional bytes would exceed the budget, or use the Raft log's reserve.
func (s store) admit(bytes int64) error {
	if s.budget != nil {
		if err := s.budget(bytes); err != nil {
			return err
		}
	}
	return replica.CheckDiskSpace(s.dir)
}

func openStore(dir string, limit int64) (store, error) {
	for _, sub := range []string{blobsDir + "/sha256", manifestsDir + "/sha256", draftsDir} {
		if err := os.MkdirAll(filepath.Join(dir, sub), 0o700); err != nil {
			return store{}, err
		}
	}
	// Remove the drafts of a killed process, whose uploads are lost.
	drafts, err := os.ReadDir(filepath.Join(dir, draftsDir))
	for _, entry := range drafts {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, draftsDir, entry.Name())))
	}
	return store{dir: dir, limit: limit}, err
}

// path of a blob or a manifest; the digest must be valid.
func (s store) path(kind string, d digest.Digest) string {
	return filepath.Join(s.dir, relativePath(kind, d))
}

// has reports whether the content is on this server.
func (s store) has(kind string, d digest.Digest) (bool, error) {
	_, err := os.Stat(s.path(kind, d))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// remove deletes content from this server; errNotFound if it is not here.
func (s store) remove(kind string, d digest.Digest) error {
	path := s.path(kind, d)
	if err := os.Remove(path); errors.Is(err, fs.ErrNotExist) {
		return errNotFound
	} else if err != nil {
		return err
	}
	return durable.SyncDir(filepath.Dir(path))
}

// draft is content that is still being written. One goroutine uses it at a time.
type draft struct {
	store store
	path  string
	size  int64
	sum   hash.Hash // SHA-256 of what was written
	// disk outlives the file descriptor, so that an upload in small chunks is also synced incrementally.
	disk durable.SyncWriter
}

func (s store) newDraft() (*draft, error) {
	if err := s.admit(0); err != nil {
		return nil, err
	}
	f, err := os.CreateTemp(filepath.Join(s.dir, draftsDir), "upload-*")
	if err != nil {
		return nil, err
	}
	return &draft{store: s, path: f.Name(), sum: sha256.New()}, f.Close()
}

// append streams content to the end of the draft. After errSender, the received bytes are kept and the upload
// can resume. Any other error makes the draft unusable.
func (d *draft) append(content io.Reader) error {
	f, err := os.OpenFile(d.path, os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	d.disk.File = f
	from := &sender{Reader: io.LimitReader(content, d.store.limit-d.size+1)}
	n, err := io.Copy(io.MultiWriter(&reserveWriter{to: &d.disk, store: d.store}, d.sum), from)
	d.size += n
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	switch {
	case d.size > d.store.limit:
		return tooLarge(d.store.limit)
	case from.failed != nil && errors.Is(err, from.failed):
		return fmt.Errorf("%w: %w", errSender, err)
	}
	return err
}

func tooLarge(limit int64) error {
	return newError(http.StatusRequestEntityTooLarge, "SIZE_INVALID", "the blob exceeds the limit of %d bytes", limit)
}

// errSender means that the content was not received completely.
var errSender = errors.New("receive content")

// sender remembers a reader's error, to distinguish it from the writer's.
type sender struct {
	io.Reader
	failed error
}

func (s *sender) Read(p []byte) (int, error) {
	n, err := s.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		s.failed = err
	}
	return n, err
}

// verify compares what was written with the digest that it should have.
func (d *draft) verify(want digest.Digest) error {
	got := digest.NewDigest(digest.SHA256, d.sum)
	if want.Algorithm() != digest.SHA256 {
		f, err := os.Open(d.path)
		if err != nil {
			return err
		}
		defer f.Close()
		if got, err = want.Algorithm().FromReader(f); err != nil {
			return err
		}
	}
	if got != want {
		return newError(http.StatusBadRequest, "DIGEST_INVALID", "the content has digest %s, not %s", got, want)
	}
	return nil
}

// keep durably stores the draft under a digest.
func (d *draft) keep(kind string, as digest.Digest) error {
	f, err := os.OpenFile(d.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	err = f.Sync()
	if closeErr := f.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return err
	}
	path := d.store.path(kind, as)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return durable.Rename(d.path, path)
}

// discard removes the draft if it was not kept.
func (d *draft) discard() { _ = os.Remove(d.path) }

// take reads, verifies and stores a whole blob.
func (s store) take(content io.Reader, want digest.Digest) error {
	d, err := s.newDraft()
	if err != nil {
		return err
	}
	defer d.discard()
	if err := d.append(content); err != nil {
		return err
	}
	if err := d.verify(want); err != nil {
		return err
	}
	return d.keep(blobsDir, want)
}

// put stores a few bytes that were verified already.
func (s store) put(kind string, as digest.Digest, content []byte) error {
	d, err := s.newDraft()
	if err != nil {
		return err
	}
	defer d.discard()
	if err := d.append(bytes.NewReader(content)); err != nil {
		return err
	}
	return d.keep(kind, as)
}

// spaceCheckBytes is how many bytes are written between checks of the free space.
const spaceCheckBytes = 1 << 20

// reserveWriter writes only while the store admits more bytes.
type reserveWriter struct {
	to      io.Writer
	store   store
	allowed int
}

// Write implements io.Writer.
func (s *reserveWriter) Write(p []byte) (int, error) {
	if s.allowed < len(p) {
		if err := s.store.admit(int64(len(p))); err != nil {
			return 0, err
		}
		s.allowed = max(spaceCheckBytes, len(p))
	}
	s.allowed -= len(p)
	return s.to.Write(p)
}
