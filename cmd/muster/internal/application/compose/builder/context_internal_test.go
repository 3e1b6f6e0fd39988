package builder

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/compose-spec/compose-go/v2/types"

	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey"
	"github.com/musterhq/muster/cmd/muster/internal/client/recoverykey/recoverykeytest"
)

func TestNoBuildIncludesARecoveryKey(t *testing.T) {
	t.Setenv("PATH", "") // An accepted build fails for lack of its tool.
	for name, c := range map[string]struct {
		tool     Tool
		files    map[string]string
		rejected bool
	}{
		"no ignore file":       {Docker, map[string]string{}, true},
		"ignored":              {Docker, map[string]string{".dockerignore": "**/*.txt"}, false},
		"an ignored directory": {Docker, map[string]string{".dockerignore": "old"}, false},
		"an exception":         {Docker, map[string]string{".dockerignore": "old\n!old/notes.txt"}, true},
		"overridden":           {Docker, map[string]string{".dockerignore": "old", "Dockerfile.dockerignore": "other"}, true},
		"Podman's file":        {Podman, map[string]string{".containerignore": "old"}, false},
		"another tool's file":  {Docker, map[string]string{".containerignore": "old"}, true},
	} {
		dir := t.TempDir()
		if err := os.Mkdir(filepath.Join(dir, "old"), 0o700); err != nil {
			t.Fatal(err)
		}
		c.files["old/notes.txt"] = recoverykeytest.File
		for file, text := range c.files {
			if err := os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		err := c.tool.Build(t.Context(), &types.Project{}, types.ServiceConfig{Build: &types.BuildConfig{Context: dir}}, "", io.Discard)
		if _, rejected := errors.AsType[*recoverykey.Error](err); rejected != c.rejected {
			t.Errorf("%s: got %v", name, err)
		}
	}
}
