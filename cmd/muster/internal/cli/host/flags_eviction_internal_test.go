package host

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/identity/datadir"
)

func TestEvictionSettingsApplyOnlyToTheDataDirectoryOfTheService(t *testing.T) {
	file := filepath.Join(t.TempDir(), "muster.yaml")
	if err := os.WriteFile(file, []byte("eviction-hard: nodefs.available<5%,imagefs.available<1Gi\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for dataDir, want := range map[string][]string{datadir.Default: {"nodefs.available<5%", "imagefs.available<1Gi"}, t.TempDir(): nil} {
		if got := evictionSettings(dataDir, file).Hard; !slices.Equal(got, want) {
			t.Errorf("%s: thresholds %q, want %q", dataDir, got, want)
		}
	}
}
