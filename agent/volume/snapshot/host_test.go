package snapshot_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/agent/volume/snapshot"
)

func TestHostDirIsCapturedWithVolumes(t *testing.T) {
	asked := false
	r := newRig(t, t.TempDir(), func(cfg *snapshot.Config) {
		cfg.HostUsers = func(snapshot.HostDir) ([]string, bool) {
			asked = true
			return nil, true
		}
	})
	r.write("a", "volume")
	for _, content := range []string{"first", "after the symlink has changed"} {
		dir := t.TempDir()
		r.must(os.WriteFile(filepath.Join(dir, "file"), []byte(content), 0o600))
		trees, release, err := r.CaptureWith(t.Context(), []string{"a", "host"}, snapshot.Options{HostDirs: map[string]snapshot.HostDir{"host": {Path: "/srv", Resolved: dir}}})
		r.must(err)
		r.must(os.Remove(filepath.Join(dir, "file")))
		r.expect(trees[0].Dir, "volume")
		r.expect(trees[1].Dir, content)
		release()
	}
	if !asked {
		t.Error("the pods of the directory were not looked up")
	}
}
