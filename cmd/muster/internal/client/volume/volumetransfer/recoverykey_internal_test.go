package volumetransfer

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey/recoverykeytest"
)

func TestRecoveryKeyIsOmittedFromADirectory(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{"notes": recoverykeytest.File, "rows": "precious"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	var sent strings.Builder
	warnings, err := (&Source{dir: dir}).writeTo(t.Context(), &sent, &Progress{})
	if err != nil || len(warnings) != 1 || strings.Contains(sent.String(), "AGE-") || !strings.Contains(sent.String(), "precious") {
		t.Errorf("sent %q, with the warnings %q and %v", sent.String(), warnings, err)
	}
}
