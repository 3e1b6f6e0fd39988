package backup

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"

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

var errNotAKey = errors.New("not a recovery key: a key begins with AGE-SECRET-KEY-1 and ends in a checksum")

func (k Key) parse() (*age.X25519Identity, error) {
	identity, err := age.ParseX25519Identity(string(k))
	if err != nil { // It may quote the key.
		return nil, errNotAKey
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

// keyText matches a key, also an incomplete one.
var keyText = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`AGE-SECRET-KEY-1[0-9A-Z]{0,58}`) })

// ParseKeys finds the keys in the output of FormatKeys, even after a server has wrapped it, or a password manager has
// joined or broken its lines.
func ParseKeys(from io.Reader, wrapping keyring.Files) (keys []Key, err error) {
	content, err := io.ReadAll(io.LimitReader(from, maxKeyFileSize))
	if err == nil {
		content, err = wrapping.Unwrap(content)
	}
	if err != nil {
		return nil, err
	}
	// A key is ASCII, and its checksum verifies the result.
	words := strings.Fields(userfile.ASCII(string(userfile.Text(content))))
	for i, found := range keyText().FindAllString(strings.Join(words, ""), -1) {
		if _, err := Key(found).parse(); err != nil {
			return nil, fmt.Errorf("key %d is %w", i+1, err)
		}
		keys = append(keys, Key(found))
	}
	if len(keys) == 0 && !hasOnly(content, nil) {
		return nil, fmt.Errorf("the text is %w", errNotAKey)
	}
	return keys, nil
}

// hasOnly reports whether each line of a file is empty, a comment or one of the keys.
func hasOnly(content []byte, keys []Key) bool {
	for line := range strings.Lines(string(userfile.Text(content))) {
		line = userfile.ASCII(userfile.Trim(line))
		if line != "" && line[0] != '#' && !slices.Contains(keys, Key(line)) {
			return false
		}
	}
	return true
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
	if info.Size() > 0 && !isKeyFileOf(path, keys) {
		return fmt.Errorf("%s contains something other than this cluster's recovery keys and was not overwritten; choose another name", path)
	}
	return nil
}

// isKeyFileOf reports whether a file has some of the keys, and nothing else but comments.
func isKeyFileOf(path string, keys []Key) bool {
	old, err := ReadKeys(path, keyring.Files{})
	if err != nil || len(old) == 0 || slices.ContainsFunc(old, func(k Key) bool { return !slices.Contains(keys, k) }) {
		return false
	}
	content, err := os.ReadFile(path)
	return err == nil && hasOnly(content, keys)
}

// KeyFiles names the files of the key that wraps a server's keys.
type KeyFiles = keyring.Files
