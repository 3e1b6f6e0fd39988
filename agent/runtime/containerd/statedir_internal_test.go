package containerd

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/agent/runtime"
)

// A power loss can leave a file that was just replaced empty. One such record must
// not keep its pod, or the list of all pods, from being read.
func TestEmptyRecordsCountAsMissing(t *testing.T) {
	state := stateDir(t.TempDir())
	for _, name := range []string{state.recordPath("p"), state.exitPath("p", "c")} {
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := state.readRecord("p"); !errors.Is(err, runtime.ErrNotFound) {
		t.Errorf("sandbox: %v, want %v", err, runtime.ErrNotFound)
	}
	if _, found, err := state.readExit("p", "c"); found || err != nil {
		t.Errorf("exit: found %t, %v", found, err)
	}
}
