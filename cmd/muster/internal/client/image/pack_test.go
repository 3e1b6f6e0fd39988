package image

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
)

func TestOutputReplacesArchivesOnly(t *testing.T) {
	dir := t.TempDir()
	program, output := filepath.Join(dir, "app"), filepath.Join(dir, "app.tar")
	if err := os.WriteFile(program, []byte("#!/bin/sh\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	spec := Spec{Name: "app:v1", Files: []string{program + ":/app"}, Platform: v1.Platform{OS: "linux", Architecture: "amd64"}}
	for range 2 {
		if err := Pack(spec, output); err != nil {
			t.Fatal(err)
		}
	}
	// The archive itself can be the base of the next one.
	spec.Base = output
	if err := Pack(spec, output); err != nil {
		t.Error(err)
	}
	if err := Pack(spec, program); err == nil || !strings.Contains(err.Error(), "not a tar archive") {
		t.Errorf("over the program itself: %v", err)
	}
	if got, err := os.ReadFile(program); err != nil || string(got) != "#!/bin/sh\n" {
		t.Errorf("the program became %q, %v", got, err)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 2 {
		t.Errorf("left beside them: %v, %v", files, err)
	}
}
