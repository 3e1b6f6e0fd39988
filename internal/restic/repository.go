package restic

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/klauspost/compress/zstd"
	"github.com/restic/chunker"
)

const (
	formatVersion = 2
	configName    = "config"
	// compressedJSON is the first byte of an index, snapshot or lock that is compressed.
	compressedJSON = 2
	// username identifies Muster in keys, locks and snapshots.
	username = "muster"
)

var errConfig = damaged("%s cannot be decrypted", configName)

type config struct {
	Version    int         `json:"version"`
	ID         ID          `json:"id"`
	Polynomial chunker.Pol `json:"chunker_polynomial"`
}

// Repository is an open repository. It caches none of the repository's content, needs no closing, and is safe
// for concurrent use.
type Repository struct {
	backend Backend
	key     *key
	config  config
}

// Init creates a repository, or opens the repository that exists. The password must come from NewPassword,
// and must be stored durably first. Two processes must not create the same repository concurrently. Init replaces
// a config that is missing or altered.
func Init(ctx context.Context, backend Backend, password string) (*Repository, error) {
	r, err := Open(ctx, backend, password)
	if !errors.Is(err, ErrNoRepository) && !errors.Is(err, errConfig) {
		return r, err
	}
	r = &Repository{backend: backend, config: config{Version: formatVersion, ID: ID(random(len(ID{})))}}
	if r.config.Polynomial, err = chunker.RandomPolynomial(); err != nil {
		return nil, err
	}
	// An existing key belongs to an interrupted Init or to a repository that has lost its config. Reusing the key
	// keeps the data readable.
	r.key, err = findKey(ctx, backend, password)
	if errors.Is(err, fs.ErrNotExist) {
		err = r.createKey(ctx, password)
	}
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(&r.config)
	if err != nil {
		return nil, err
	}
	if err := backend.Save(ctx, configName, r.key.seal(nil, text)); err != nil {
		return nil, fmt.Errorf("save %s: %w", configName, err)
	}
	return r, nil
}

func (r *Repository) createKey(ctx context.Context, password string) (err error) {
	if r.key, err = newKey(random(64)); err != nil {
		return err
	}
	text, err := newKeyFile(r.MasterKey(), password)
	if err != nil {
		return err
	}
	_, err = r.save(ctx, keysDir, text)
	return err
}

// Open opens a repository. It returns ErrNoRepository or ErrWrongPassword.
func Open(ctx context.Context, backend Backend, password string) (*Repository, error) {
	return open(ctx, backend, func() (*key, error) {
		k, err := findKey(ctx, backend, password)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, damaged("its key file is missing")
		}
		return k, err
	})
}

// OpenWithKey opens a repository with the result of MasterKey.
func OpenWithKey(ctx context.Context, backend Backend, master []byte) (*Repository, error) {
	return open(ctx, backend, func() (*key, error) { return parseKey(master) })
}

func open(ctx context.Context, backend Backend, getKey func() (*key, error)) (*Repository, error) {
	sealed, err := backend.Load(ctx, configName, 0, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNoRepository
	} else if err != nil {
		return nil, fmt.Errorf("load %s: %w", configName, err)
	}
	r := &Repository{backend: backend}
	if r.key, err = getKey(); err != nil {
		return nil, err
	}
	if text, ok := r.key.open(sealed); !ok || json.Unmarshal(text, &r.config) != nil {
		return nil, errConfig
	}
	if r.config.Version != formatVersion {
		return nil, fmt.Errorf("the repository has format version %d, but only version %d is supported", r.config.Version, formatVersion)
	}
	return r, nil
}

// findKey returns fs.ErrNotExist if there is no key file.
func findKey(ctx context.Context, backend Backend, password string) (*key, error) {
	r := Repository{backend: backend}
	files, err := r.list(ctx, keysDir)
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, fs.ErrNotExist
	}
	failure := ErrWrongPassword
	for id := range files {
		if text, err := r.load(ctx, keysDir, id); err != nil {
			failure = err
		} else if master, ok := openKeyFile(text, password); ok {
			return parseKey(master)
		}
	}
	return nil, failure
}

// MasterKey returns the secret that encrypts the repository.
func (r *Repository) MasterKey() []byte {
	text, _ := json.Marshal(r.key.material) // Byte slices can always be encoded.
	return text
}

// Backend returns the repository's storage.
func (r *Repository) Backend() Backend { return r.backend }

// list returns the sizes of the files in a directory. It skips foreign files, such as temporary files.
func (r *Repository) list(ctx context.Context, dir string) (map[ID]int64, error) {
	files, err := r.backend.List(ctx, dir)
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", dir, err)
	}
	sizes := make(map[ID]int64, len(files))
	for _, f := range files {
		if id, err := ParseID(path.Base(f.Name)); err == nil && f.Name == FileName(dir, id) {
			sizes[id] = f.Size
		}
	}
	return sizes, nil
}

func (r *Repository) save(ctx context.Context, dir string, data []byte) (ID, error) {
	id := ID(sha256.Sum256(data))
	if err := r.backend.Save(ctx, FileName(dir, id), data); err != nil {
		return ID{}, fmt.Errorf("save %s: %w", FileName(dir, id), err)
	}
	return id, nil
}

func (r *Repository) load(ctx context.Context, dir string, id ID) ([]byte, error) {
	name := FileName(dir, id)
	data, err := r.backend.Load(ctx, name, 0, 0)
	if err != nil {
		return nil, &LoadError{File: name, Err: InFile(name, err)}
	}
	if sha256.Sum256(data) != id {
		return nil, damagedFile(name, "%s does not match its checksum", name)
	}
	return data, nil
}

func (r *Repository) remove(ctx context.Context, dir string, id ID) error {
	if err := r.backend.Remove(ctx, FileName(dir, id)); err != nil {
		return fmt.Errorf("remove %s: %w", FileName(dir, id), err)
	}
	return nil
}

// saveJSON stores an index, a snapshot or a lock.
func (r *Repository) saveJSON(ctx context.Context, dir string, value any) (ID, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return ID{}, err
	}
	if len(text) > 4096 { // An encoder costs megabytes.
		text = newEncoder(1).EncodeAll(text, []byte{compressedJSON})
	}
	return r.save(ctx, dir, r.key.seal(nil, text))
}

func (r *Repository) loadJSON(ctx context.Context, dir string, id ID, into any) error {
	sealed, err := r.load(ctx, dir, id)
	if err != nil {
		return err
	}
	text, ok := r.key.open(sealed)
	if ok && len(text) > 0 && text[0] == compressedJSON {
		// IDs do not compress, so a file that expands much further is not genuine.
		limit := min(1<<20+32*uint64(len(text)), maxJSONText)
		text, err = newDecoder(1, zstd.WithDecoderMaxMemory(limit)).DecodeAll(text[1:], nil)
	}
	if !ok || err != nil || bytes.Count(text, []byte{','}) > maxJSONValues || json.Unmarshal(text, into) != nil {
		name := FileName(dir, id)
		return damagedFile(name, "%s cannot be decoded", name)
	}
	return nil
}

// newEncoder returns an encoder for EncodeAll, which starts no goroutine and needs no closing.
func newEncoder(concurrency int) *zstd.Encoder {
	return must(zstd.NewWriter(nil, zstd.WithEncoderConcurrency(concurrency), zstd.WithEncoderCRC(false),
		zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(512<<10), zstd.WithLowerEncoderMem(true)))
}

// newDecoder returns a decoder for DecodeAll, which starts no goroutine and needs no closing.
func newDecoder(concurrency int, limit zstd.DOption) *zstd.Decoder {
	return must(zstd.NewReader(nil, zstd.WithDecoderConcurrency(concurrency), limit))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic("restic: invalid zstd options: " + err.Error())
	}
	return value
}
