// Package recoverykey finds and recognizes the files that have a cluster's recovery key. A key opens every backup, so
// everything that uploads or builds from a user's files checks them here. A user's own age key is no recovery key.
package recoverykey

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"sync"

	"github.com/musterhq/muster/internal/text/shell"
)

// FileName is the default name of a key file. The placeholder is the cluster's short ID.
const FileName = "muster-%s-recovery.key"

// The sizes of a key file, in bytes: one bare key, and all of a cluster's keys in UTF-16.
const minSize, maxSize = 74, 8 << 10

var ageKey = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`AGE-SECRET-KEY-1[0-9A-Z]{58}`) })

// In reports whether a text has a recovery key: an age key whose comment from the key file is there too, or that is in
// one of the DefaultFiles.
func In(content []byte) bool {
	if len(content) <= maxSize && bytes.IndexByte(content, 0) >= 0 {
		content = bytes.ReplaceAll(content, []byte{0}, nil) // A key is ASCII, so this finds it in any wide encoding.
	}
	const maxKeys = 64
	for _, key := range ageKey().FindAll(content, maxKeys) {
		id := sha256.Sum256(key) // As backup.Key.ID.
		if bytes.Contains(content, fmt.Appendf(nil, "key %x", id[:6])) || isSaved(key) {
			return true
		}
	}
	return false
}

func isSaved(key []byte) bool {
	return slices.ContainsFunc(DefaultFiles(""), func(path string) bool {
		info, err := os.Stat(path)
		return err == nil && bytes.Contains(readSmall(path, info), key)
	})
}

// IsFile reports whether a file has a recovery key. It reads only a small regular file, and ignores an unreadable one.
func IsFile(path string, info fs.FileInfo) bool { return In(readSmall(path, info)) }

func readSmall(path string, info fs.FileInfo) []byte {
	if !info.Mode().IsRegular() || info.Size() < minSize || info.Size() > maxSize {
		return nil
	}
	file, err := os.Open(path)
	if err != nil {
		return nil
	}
	defer file.Close()
	content := make([]byte, info.Size())
	n, _ := io.ReadFull(file, content) // The caller fails on a file that it needs and cannot read.
	return content[:n]
}

// Error is the rejection of a file with a recovery key.
type Error struct{ Path string }

func (e *Error) Error() string {
	return fmt.Sprintf("%s has a cluster's recovery key, which opens every backup; move the key out of the project: mv -n %s ~/.kube/",
		e.Path, shell.Quote(e.Path))
}

// Omitted returns the warning about a key file that was omitted from a directory.
func Omitted(path string) string { return "a file was omitted: " + (&Error{path}).Error() }

// HomeDir returns ~/.kube, which has the keys that cannot be saved alongside their kubeconfig.
func HomeDir() (string, error) {
	home, err := os.UserHomeDir()
	return filepath.Join(home, ".kube"), err
}

// DefaultFiles returns the files named NAME-recovery.key in HomeDir and alongside the kubeconfigs, whichever cluster they
// belong to. kubeconfig is the value of --kubeconfig, which may be empty.
func DefaultFiles(kubeconfig string) (paths []string) {
	var dirs []string
	for _, path := range append(filepath.SplitList(os.Getenv("KUBECONFIG")), kubeconfig) {
		if path != "" {
			dirs = append(dirs, filepath.Dir(path))
		}
	}
	home, err := HomeDir()
	if err == nil {
		dirs = append(dirs, home)
	}
	slices.Sort(dirs)
	for _, dir := range slices.Compact(dirs) {
		names, _ := fs.Glob(os.DirFS(dir), "*-recovery.key") // The pattern is valid.
		for _, name := range names {
			paths = append(paths, filepath.Join(dir, name))
		}
	}
	return paths
}
