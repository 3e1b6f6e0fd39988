package host

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// With the old token in its configuration, the machine would rejoin the old cluster.
func TestUninstallWarnsOfLeftoverJoinToken(t *testing.T) {
	path := filepath.Join(t.TempDir(), "muster.yaml")
	for content, left := range map[string]bool{"": false, "#join: TOKEN\n": false, "name: a\njoin: muster1.x\n": true, "join-file: /x\n": true} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		if reported := leftoverTokenNote(path); strings.Contains(reported, path) != left {
			t.Errorf("%q: %q", content, reported)
		}
	}
	if reported := leftoverTokenNote(path + "x"); reported != "" {
		t.Errorf("without a file: %q", reported)
	}
}
