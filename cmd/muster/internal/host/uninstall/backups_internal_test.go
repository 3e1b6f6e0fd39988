package uninstall

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestOnlyOwnBackupsAreRemoved(t *testing.T) {
	const own = "backups/muster-20260101T000000Z-c1-s1.age"
	for _, kept := range [][]string{nil, {"backups/monday.snap"}} {
		var m Member
		m.Dir = t.TempDir()
		created := []string{own, own + ".tmp", "backups/access-c1-0-s1.record", "recovery.key", "trial-restore.tmp/raft", "images.tmp/index.json",
			"restored-file", "restored-from.json", "restored-from.credentials", "restored-from.crt"}
		for _, name := range append(created, kept...) {
			path := filepath.Join(m.Dir, name)
			if os.MkdirAll(filepath.Dir(path), 0o700) != nil || os.WriteFile(path, nil, 0o600) != nil {
				t.Fatal(path)
			}
		}
		left, err := m.remove("")
		found, _ := filepath.Glob(filepath.Join(m.Dir, "*", "*"))
		if err != nil || len(left) != len(kept) || !slices.EqualFunc(found, kept, func(a, b string) bool { return a == filepath.Join(m.Dir, b) }) {
			t.Errorf("left %v, of which %v; %v", left, found, err)
		}
	}
}
