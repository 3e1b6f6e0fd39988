//go:build unix

package keyring

import "syscall"

// SharesDisk reports whether the key file is on the same file system as dir.
func (f Files) SharesDisk(dir string) bool {
	var key, data syscall.Stat_t
	return f.Key != "" && syscall.Stat(f.Key, &key) == nil && syscall.Stat(dir, &data) == nil && key.Dev == data.Dev
}
