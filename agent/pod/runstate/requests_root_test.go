//go:build root

package runstate_test

import (
	"errors"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/pod/runstate"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// fullDisk returns a directory in which nothing can be created.
func fullDisk(t *testing.T) string {
	dir := t.TempDir()
	if err := unix.Mount("tmpfs", dir, "tmpfs", 0, "nr_inodes=1"); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = unix.Unmount(dir, unix.MNT_DETACH) })
	return dir
}

// A stop can be repeated, so it needs no record. A restart or a signal without a record could happen twice.
func TestFullDiskAcceptsOnlyStops(t *testing.T) {
	disk := fullDisk(t)
	// A pod that has never started has no directory.
	for _, dir := range []string{disk, filepath.Join(disk, "pod")} {
		for action, want := range map[dockercompat.Action]error{
			dockercompat.Stop:    nil,
			dockercompat.Restart: unix.ENOSPC,
			dockercompat.Signal:  unix.ENOSPC,
		} {
			tracker := runstate.Tracker{Dir: dir}
			tracker.Requested = map[string]runstate.Requested{}
			err := tracker.SaveRequests(map[string]runstate.Requested{
				"db":     {Last: dockercompat.Request{Action: dockercompat.Stop}, Stopped: true},
				"worker": {Last: dockercompat.Request{Action: action}},
			})
			isStopped := tracker.Requested["db"].Stopped
			if !errors.Is(err, want) || isStopped != (want == nil) {
				t.Errorf("a stop and a %s in %s: error %v, want %v; stopped: %t", action, dir, err, want, isStopped)
			}
		}
	}
}
