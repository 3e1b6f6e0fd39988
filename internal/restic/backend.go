// Package restic reads and writes repositories in restic's format, version 2. See DESIGN.md.
package restic

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
)

// Backend stores the files of one repository. Names are relative to the repository, such as "config",
// "index/ID" and "data/3f/ID". Its methods are called concurrently, and must return once ctx ends or the
// storage stalls.
type Backend interface {
	// Save stores a file atomically and durably. It does not keep data after it returns.
	Save(ctx context.Context, name string, data []byte) error
	// Load returns length bytes from offset, or fewer if the file ends earlier. A length of 0 loads the whole
	// file. The error for a missing file matches fs.ErrNotExist, and may match ErrDamaged for one that the medium has
	// lost. The caller owns the result.
	Load(ctx context.Context, name string, offset, length int64) ([]byte, error)
	// List returns the files below a directory, recursively. A missing directory has no files.
	List(ctx context.Context, dir string) ([]File, error)
	// Remove durably removes a file, if it exists.
	Remove(ctx context.Context, name string) error
}

// File is a file in a Backend.
type File struct {
	// Name is relative to the repository.
	Name string `json:"name"`
	Size int64  `json:"size"`
}

// MaxFileSize is the size in bytes of the largest file that is loaded or saved in one call.
const MaxFileSize = 128 << 20

var (
	// ErrNoRepository means that the backend has no repository.
	ErrNoRepository = errors.New("the repository does not exist")
	// ErrWrongPassword means that the password opens none of the repository's keys.
	ErrWrongPassword = errors.New("the password does not open the repository")
	// ErrDamaged means that data is missing from the repository or has been altered.
	ErrDamaged = errors.New("the repository is damaged")
	// ErrLocked means that another process holds a conflicting lock.
	ErrLocked = errors.New("the repository is locked")
)

// DamageError is an ErrDamaged with the facts that a repair needs.
type DamageError struct {
	// Message begins with the text of ErrDamaged.
	Message string
	// File is the name of the damaged file, if one is known.
	File string
	// NotIndexed is set if no index lists a blob that a snapshot needs.
	NotIndexed bool

	cause error
}

func (e *DamageError) Error() string { return e.Message }
func (e *DamageError) Unwrap() error { return e.cause }

// Is matches ErrDamaged.
func (e *DamageError) Is(target error) bool { return target == ErrDamaged }

func damaged(format string, args ...any) error { return damagedFile("", format, args...) }

func damagedFile(name, format string, args ...any) error {
	return &DamageError{Message: ErrDamaged.Error() + ": " + fmt.Sprintf(format, args...), File: name}
}

// LoadError names a file that the Backend could not load.
type LoadError struct {
	File string
	Err  error
}

func (e *LoadError) Error() string { return "load " + e.File + ": " + e.Err.Error() }

func (e *LoadError) Unwrap() error { return e.Err }

// InFile returns the error of a Backend's Load, as a DamageError if it matches ErrDamaged.
func InFile(name string, err error) error {
	if !errors.Is(err, ErrDamaged) {
		return err
	}
	return &DamageError{Message: err.Error(), File: name, cause: err}
}

// ID is the SHA-256 of a file or blob.
type ID [sha256.Size]byte

// ParseID decodes a hexadecimal ID.
func ParseID(text string) (id ID, err error) {
	err = id.UnmarshalText([]byte(text))
	return id, err
}

func (id ID) String() string { return hex.EncodeToString(id[:]) }

func (id ID) compare(other ID) int { return bytes.Compare(id[:], other[:]) }

// MarshalText implements encoding.TextMarshaler.
func (id ID) MarshalText() ([]byte, error) { return hex.AppendEncode(nil, id[:]), nil }

// UnmarshalText implements encoding.TextUnmarshaler.
func (id *ID) UnmarshalText(text []byte) error {
	if len(text) != 2*len(id) {
		return fmt.Errorf("an ID has %d hexadecimal digits, not %d", 2*len(id), len(text))
	}
	_, err := hex.Decode(id[:], text)
	return err
}

// The directories of a repository.
const (
	dataDir      = "data"
	indexDir     = "index"
	keysDir      = "keys"
	locksDir     = "locks"
	snapshotsDir = "snapshots"
)

// FileName returns the name of the file with this ID in a directory of the repository.
func FileName(dir string, id ID) string {
	name := id.String()
	if dir == dataDir {
		return dir + "/" + name[:2] + "/" + name
	}
	return dir + "/" + name
}

// Progress counts what a backup or restore has done.
type Progress struct {
	// Files is the number of entries of all types.
	Files int64
	// Bytes is the size of the files, including unchanged files and holes.
	Bytes int64
	// Added is the number of bytes that a backup has added to the repository.
	Added int64
}
