package snapshot

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/linux/btrfs"
	"github.com/musterhq/muster/internal/linux/filetree"
)

const (
	// subvolumeSettle is for how long a write may continue after it has set a file's times.
	subvolumeSettle = 5 * time.Second
	// tick exceeds the granularity of file times.
	tick = 20 * time.Millisecond
)

var errNested = errors.New("a btrfs snapshot would omit a nested subvolume; replace it with a directory")

// isSubvolume reports whether a volume is a subvolume of the volumes' own file system.
func isSubvolume(path string) bool {
	var st unix.Statx_t
	return btrfs.IsSubvolume(path) && unix.Statx(unix.AT_FDCWD, path, 0, 0, &st) == nil && st.Attributes&unix.STATX_ATTR_MOUNT_ROOT == 0
}

// seal checks a new btrfs snapshot and returns its version. A file that changed after settled may change again
// in the volume without getting new times. It gets a new ctime here, and the snapshot then has no version.
func seal(ctx context.Context, dir string, settled time.Time) (version string, err error) {
	time.Sleep(tick)
	digest, recent := sha256.New(), false
	err = filetree.Walk(ctx, dir, func(e filetree.Entry, open func() (*os.File, error)) error {
		if e.Mode.IsDir() && e.Inode == btrfs.StubInode {
			return fmt.Errorf("%q: %w", e.Path, errNested)
		}
		addStamp(digest, e)
		if e.ChangeTime.Before(settled) {
			return nil
		}
		recent = true
		if !e.HasContent() {
			return nil
		}
		f, err := open()
		if err != nil {
			return err
		}
		defer f.Close()
		// Setting the mtime to its own value changes only the ctime.
		mtime, err := unix.TimeToTimespec(e.ModTime)
		if err != nil {
			return err
		}
		return unix.UtimesNano(fmt.Sprintf("/proc/self/fd/%d", f.Fd()), []unix.Timespec{{Nsec: unix.UTIME_OMIT}, mtime})
	})
	if err != nil || recent {
		return "", err
	}
	return hex.EncodeToString(digest.Sum(nil)), nil
}

// hasVersion reports whether a subvolume equals the snapshot that seal returned version for. A snapshot writes
// back all pages, so the next write through mmap changes the file's times.
func hasVersion(ctx context.Context, dir, version string) bool {
	current, err := versionOf(ctx, dir)
	return err == nil && current == version
}

func versionOf(ctx context.Context, dir string) (string, error) {
	digest := sha256.New()
	err := filetree.Walk(ctx, dir, func(e filetree.Entry, _ func() (*os.File, error)) error {
		addStamp(digest, e)
		return nil
	})
	return hex.EncodeToString(digest.Sum(nil)), err
}

func addStamp(digest hash.Hash, e filetree.Entry) {
	_, _ = fmt.Fprintf(digest, "%s\x00%v", e.Path, e.Stamp())
}
