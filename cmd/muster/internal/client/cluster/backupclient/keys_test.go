package backupclient

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/musterhq/muster/services/apiserver/backup"
)

func TestKeysOfOtherUsersAreIgnored(t *testing.T) {
	key, err := backup.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), backup.KeyFile)
	if err := os.WriteFile(path, backup.FormatKeys("c", []backup.Key{key}), 0o600); err != nil {
		t.Fatal(err)
	}
	for user, want := range map[int]bool{os.Geteuid(): true, os.Geteuid() + 1: false} {
		if taken := slices.Contains(keysOwnedBy([]int{user}, path, backup.KeyFiles{}), key); taken != want {
			t.Errorf("user %d takes the key: %v", user, taken)
		}
	}
}
