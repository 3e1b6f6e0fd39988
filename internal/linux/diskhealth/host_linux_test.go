package diskhealth_test

import (
	"os"
	"testing"

	"github.com/musterhq/muster/internal/linux/diskhealth"
)

func TestHostLeavesNothingOnAHealthyDisk(t *testing.T) {
	var host diskhealth.Host
	dir := t.TempDir()
	for _, depth := range []diskhealth.Depth{diskhealth.Look, diskhealth.Read, diskhealth.Write, diskhealth.Read} {
		if disk, err := host.Test(dir, depth); err != nil || disk.ID == 0 {
			t.Errorf("depth %d: %+v, %v", depth, disk, err)
		}
	}
	if _, err := host.Test(dir+"/missing", diskhealth.Write); diskhealth.IsFailure(err) {
		t.Errorf("a missing directory is a failure: %v", err)
	}
	host.Clean(dir)
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left %v, %v", left, err)
	}
}
