package directory_test

import (
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/volume/directory"
)

func TestSharesBlocksCreatesFilesOnlyOnce(t *testing.T) {
	d := directory.New(t.TempDir())
	events, err := unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC)
	if err != nil {
		t.Fatal(err)
	}
	defer unix.Close(events)
	if _, err := unix.InotifyAddWatch(events, d.Dir, unix.IN_CLOSE_WRITE); err != nil {
		t.Fatal(err)
	}
	buffer := make([]byte, 4096)
	first := d.SharesBlocks()
	if _, err := unix.Read(events, buffer); err != nil {
		t.Skip("the file system has no temporary files")
	}
	if d.SharesBlocks() != first {
		t.Error("the result has changed")
	}
	if _, err := unix.Read(events, buffer); err == nil {
		t.Error("the second call has created a file")
	}
}
