package agent

import (
	"os"
	"path/filepath"
	"testing"
)

func TestOnlyAnotherBinaryWithdrawsFaults(t *testing.T) {
	for target, want := range map[string]bool{"/proc/self/exe": false, "/bin/sh": true, "/missing": false} {
		command := filepath.Join(t.TempDir(), "muster")
		if err := os.Symlink(target, command); err != nil {
			t.Fatal(err)
		}
		if got := isReplaced(command); got != want {
			t.Errorf("with a symlink to %s, isReplaced is %t", target, got)
		}
	}
}
