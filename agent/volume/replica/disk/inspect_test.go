package disk_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/replica"
	"github.com/musterhq/muster/agent/volume/replica/disk"
)

func TestInspect(t *testing.T) {
	d := disk.Disk{Local: directory.Driver{Dir: t.TempDir()}}
	for handle, test := range map[string]struct {
		create        string
		exists, empty bool
	}{
		"missing":   {"other", false, false},
		"empty":     {"empty", true, true},
		"formatted": {"formatted/lost+found", true, true},
		"used":      {"used/rows", true, false},
	} {
		if err := os.MkdirAll(filepath.Join(d.Local.Dir, test.create), 0o700); err != nil {
			t.Fatal(err)
		}
		dir, err := d.Inspect(replica.Volume{Handle: handle}, replica.Live)
		if err != nil || dir.Exists != test.exists || dir.Empty != test.empty {
			t.Errorf("%s: got %+v, %v", handle, dir, err)
		}
	}
}
