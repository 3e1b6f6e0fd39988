package snapshotstore

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
	"github.com/musterhq/muster/services/apiserver/internal/store/replica/datadir"
	"github.com/musterhq/muster/services/apiserver/internal/store/snapshotfile"
)

// body is the decrypted state of a snapshot, as it is sent and restored.
type body struct {
	io.Reader
	file *os.File
}

// Close closes the file.
func (b *body) Close() error { return b.file.Close() }

// decrypted reads a snapshot file from the start. The size in the metadata is that of the plaintext.
func (s *Store) decrypted(file *os.File, id string, size int64) (io.Reader, error) {
	key, encrypted, err := keyring.KeyOf(file)
	if err != nil {
		return nil, err
	}
	if encrypted {
		return s.keys.Ring.Decrypt(file, key, id)
	}
	if info, err := file.Stat(); err != nil || info.Size() != size {
		return nil, cmp.Or(err, fmt.Errorf("its size differs from the %d bytes recorded in %s", size, metaFile))
	}
	return io.NewSectionReader(file, 0, math.MaxInt64), nil
}

// open opens a snapshot's state.
func (s *Store) open(id string) (*body, error) { return s.openBody(id, false) }

// verified opens a snapshot's state after verifying all of it.
func (s *Store) verified(id string) (*body, error) { return s.openBody(id, true) }

func (s *Store) openBody(id string, verify bool) (*body, error) {
	dir := filepath.Join(s.dir, id)
	meta, err := readMeta(dir)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, stateFile)
	file, err := os.Open(path)
	if err != nil {
		return nil, datadir.Unreadable(path, err)
	}
	from, err := s.decrypted(file, id, meta.Size)
	if err == nil && verify {
		_, err = snapshotfile.Verify(from)
		if err == nil {
			from, err = s.decrypted(file, id, meta.Size)
		}
	}
	if err != nil {
		_ = file.Close()
		return nil, datadir.Unreadable(path, err)
	}
	return &body{from, file}, nil
}

// encrypter writes a snapshot file. The first write, which holds the header, decides whether it is encrypted.
type encrypter struct {
	keys   *datadir.KeyManager
	to     io.Writer
	name   string
	begun  bool
	stream io.WriteCloser // nil if unencrypted
}

// Write adds to the file.
func (e *encrypter) Write(p []byte) (int, error) {
	if !e.begun {
		key, err := e.keys.KeyForSnapshot(p)
		if err != nil {
			return 0, err
		}
		e.begun = true
		if key != nil {
			e.stream = key.Encrypt(e.to, e.name)
			e.to = e.stream
		}
	}
	return e.to.Write(p)
}

// Close flushes the last chunk.
func (e *encrypter) Close() error {
	if e.stream == nil {
		return nil
	}
	return e.stream.Close()
}
