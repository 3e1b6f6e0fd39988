package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"

	"filippo.io/age"

	"github.com/musterhq/muster/internal/userfile"
	"github.com/musterhq/muster/services/apiserver/internal/store/keyring"
)

const (
	// KeyFile is the copy of the recovery keys in a server's data directory.
	KeyFile = "recovery.key"
	// Reminder is shown until an administrator has fetched the recovery key.
	Reminder = "the recovery key has not been fetched, so the backups are unreadable if the servers are lost: run `muster backup key FILE`, and store that file elsewhere"
	// maxKeyFileSize limits a key file, in bytes.
	maxKeyFileSize = 64 << 10
)

// Key is a recovery key: an age identity. Its public half is secret too, because it is enough to forge a
// backup.
type Key string

// NewKey generates a recovery key.
func NewKey() (Key, error) {
	identity, err := age.GenerateX25519Identity()
	if err != nil {
		return "", fmt.Errorf("generate recovery key: %w", err)
	}
	return Key(identity.String()), nil
}

// ID identifies a key without revealing anything about it.
func (k Key) ID() string {
	sum := sha256.Sum256([]byte(k))
	return hex.EncodeToString(sum[:6])
}

func (k Key) parse() (*age.X25519Identity, error) {
	identity, err := age.ParseX25519Identity(string(k))
	if err != nil { // It may quote the key.
		return nil, errors.New("not a recovery key: a key begins with AGE-SECRET-KEY-1 and ends in a checksum")
	}
	return identity, nil
}

// FormatKeys returns a key file for a cluster, which `age -d -i` also accepts.
func FormatKeys(cluster string, keys []Key) []byte {
	text := fmt.Appendf(nil, "# Recovery keys of the Muster cluster %s, the newest first.\n# muster backup restore-cluster BACKUP --key-file THIS_FILE\n", cluster)
	for _, key := range keys {
		text = fmt.Appendf(text, "# key %s\n%s\n", key.ID(), key)
	}
	return text
}

// ParseKeys parses the output of FormatKeys, even after an editor has saved it or a server has wrapped it.
func ParseKeys(from io.Reader, wrapping keyring.Files) (keys []Key, err error) {
	text, err := io.ReadAll(io.LimitReader(from, maxKeyFileSize))
	if err == nil {
		text, err = wrapping.Unwrap(text)
	}
	if err != nil {
		return nil, err
	}
	for i, line := range strings.Split(string(userfile.Text(text)), "\n") {
		// A key is ASCII, and its checksum verifies the result.
		if line = userfile.ASCII(userfile.Trim(line)); line == "" || line[0] == '#' {
			continue
		}
		if _, err := Key(line).parse(); err != nil {
			return nil, fmt.Errorf("line %d is %w", i+1, err)
		}
		keys = append(keys, Key(line))
	}
	return keys, nil
}

// ReadKeys reads a file of keys.
func ReadKeys(path string, wrapping keyring.Files) ([]Key, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, fmt.Errorf("read recovery key: %w", err)
	}
	defer file.Close()
	keys, err := ParseKeys(file, wrapping)
	if err != nil {
		return nil, fmt.Errorf("read recovery key from %s: %w", path, err)
	}
	return keys, nil
}

// CheckReplaceKeys returns an error if overwriting path with these keys would lose anything.
func CheckReplaceKeys(path string, keys []Key) error {
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is not a regular file; choose another name, or - for standard output", path)
	}
	old, err := ReadKeys(path, keyring.Files{})
	if err != nil || len(old) == 0 && info.Size() > 0 || slices.ContainsFunc(old, func(k Key) bool { return !slices.Contains(keys, k) }) {
		return fmt.Errorf("%s contains something other than this cluster's recovery keys and was not overwritten; choose another name", path)
	}
	return nil
}

// KeyFiles names the files of the key that wraps a server's keys.
type KeyFiles = keyring.Files
