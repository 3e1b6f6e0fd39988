//go:build root

package imageregistry_test

import (
	"errors"
	"net/http"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"

	"github.com/musterhq/muster/services/apiserver/internal/store/replica"
)

// An image is refused before it takes the room that is kept for the log, which is
// on the same disk; one that fits is not.
func TestImagesLeaveRoomForTheLog(t *testing.T) {
	dir := t.TempDir()
	if err := syscall.Mount("images", dir, "tmpfs", 0, "size=112m"); err != nil {
		t.Fatalf("mount a file system (this needs root): %v", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	s := start(t, dir)
	small := s.load(t)
	large, err := random.Image(40<<20, 1)
	if err != nil {
		t.Fatal(err)
	}
	err = remote.Write(s.reference(t), large, s.options(admin)...)
	var refused *transport.Error
	if !errors.As(err, &refused) || refused.StatusCode != http.StatusInsufficientStorage || !strings.Contains(err.Error(), "free space there") {
		t.Errorf("pushed: %v", err)
	}
	if err := replica.CheckDiskSpace(dir); err != nil {
		t.Errorf("afterwards: %v", err)
	}
	s.pulls(t, small)
}
