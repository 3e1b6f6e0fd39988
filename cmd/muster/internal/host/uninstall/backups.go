package uninstall

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/musterhq/muster/services/apiserver/backup"
)

// removeBackups deletes a server's automatic backups from its data directory. Users also create directories
// with this name, so other files are kept.
func removeBackups(dir string) error {
	info, err := os.Lstat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if elsewhere, _ := onOtherDisk(dir); err != nil || !info.IsDir() || elsewhere {
		return err
	}
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		name := strings.TrimSuffix(entry.Name(), ".tmp")
		if _, isBackup := backup.ParseName(name); isBackup || backup.IsAccessName(name) {
			err = errors.Join(err, os.Remove(filepath.Join(dir, entry.Name())))
		}
	}
	return errors.Join(err, removeIfEmpty(dir))
}
