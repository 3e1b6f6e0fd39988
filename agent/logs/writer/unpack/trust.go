package unpack

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/musterhq/muster/internal/linux/durable"
)

// trustedDir creates a directory, and returns its path without symlinks. Root executes a file in it, so no other
// user may be able to replace anything on that path.
func trustedDir(dir string) (string, error) {
	if err := os.MkdirAll(dir, mode); err != nil {
		return "", err
	}
	parent, err := filepath.EvalSymlinks(filepath.Dir(dir))
	if err != nil {
		return "", err
	}
	dir = filepath.Join(parent, filepath.Base(dir))
	for path := dir; path != "/"; path = filepath.Dir(path) {
		info, err := os.Lstat(path)
		if err != nil {
			return "", err
		}
		// In a sticky directory, such as /tmp, only an entry's owner can replace the entry.
		sticky := path != dir && info.Mode()&fs.ModeSticky != 0
		shared := info.Mode()&0o022 != 0 && !sticky
		if !info.IsDir() || shared || !hasTrustedOwner(info) {
			return "", fmt.Errorf("%s is not a directory that only root can write to", path)
		}
	}
	return dir, nil
}

func hasTrustedOwner(info fs.FileInfo) bool {
	uid, _, known := durable.Owner(info)
	return known && (uid == 0 || uid == os.Geteuid())
}
