package snapshot_test

import (
	"errors"
	"os"
	"testing"

	"github.com/musterhq/muster/agent/volume/driver"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/model/localvolume"
)

func TestTheEmptyDirectoryOfALostVolumeIsNotCopied(t *testing.T) {
	r := newRig(t, t.TempDir(), func(c *snapshot.Config) { c.Intact = func(string) error { return driver.ErrLost } })
	r.must(os.MkdirAll(r.local.Path("a"), 0o700))
	if _, err := r.create("s", "a"); err == nil {
		t.Error("the volume got a snapshot")
	}
	if err := r.Fill(t.Context(), "clone", 0, localvolume.Source{Volume: "a"}); !errors.Is(err, driver.ErrLost) {
		t.Errorf("cloning the volume returned %v", err)
	}
}
