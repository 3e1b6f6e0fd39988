package backupclient

import (
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// LocalKeys returns the keys of each key file on this machine. It looks in the servers' data directories, including
// those renamed for a restore, and in those that contain file or a kubeconfig. Unreadable files are skipped.
func LocalKeys(file, defaultDataDir, dataDir string, wrapping backup.KeyFiles) (keys [][]backup.Key) {
	patterns := []string{filepath.Join(defaultDataDir, "*"), filepath.Join(filepath.Dir(file), "..")}
	if dataDir != "" {
		patterns = append(patterns, filepath.Clean(dataDir)+"*")
	}
	for _, kubeconfig := range filepath.SplitList(os.Getenv("KUBECONFIG")) {
		patterns = append(patterns, filepath.Dir(kubeconfig))
	}
	for _, pattern := range patterns {
		paths, _ := filepath.Glob(filepath.Join(pattern, backup.KeyFile))
		for _, path := range paths {
			keys = append(keys, keysOwnedBy([]int{0, os.Geteuid()}, path, wrapping))
		}
	}
	return keys
}

// keysOwnedBy reads a key file only if one of the users owns it. Otherwise another user could plant a key in a
// shared directory and pass off a forged file as a backup.
func keysOwnedBy(users []int, path string, wrapping backup.KeyFiles) []backup.Key {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // do not block on a FIFO
	if err != nil {
		return nil
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return nil
	}
	if uid, _, ok := durable.Owner(info); !ok || !slices.Contains(users, uid) {
		return nil
	}
	keys, _ := backup.ParseKeys(file, wrapping)
	return keys
}
