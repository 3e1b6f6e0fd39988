package podcopy

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey/recoverykeytest"
)

func TestRecoveryKeyIsNotCopied(t *testing.T) {
	dir := t.TempDir()
	key := filepath.Join(dir, "notes")
	if err := os.WriteFile(key, []byte(recoverykeytest.File), 0o600); err != nil {
		t.Fatal(err)
	}
	var warning string
	c := Copier{Warn: func(text string) { warning = text }}
	var sent strings.Builder
	err := c.pack(&sent, dir, "site")
	if err != nil || strings.Contains(sent.String(), "AGE-") || !strings.Contains(warning, key) {
		t.Errorf("sent %q, with the warning %q and %v", sent.String(), warning, err)
	}
	if c.pack(io.Discard, key, "notes") == nil {
		t.Error("the key itself was accepted")
	}
}
