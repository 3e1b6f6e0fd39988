package forward

import (
	"context"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/process/wait"
)

// legacyLock is the file that iptables-legacy holds open while it runs. The kernel does not report changes to its tables.
const legacyLock = "/run/xtables.lock"

// pollInterval applies only if the machine has run out of inotify instances.
const pollInterval = 30 * time.Second

// Notify calls changed after iptables-legacy has run, and after the ScopeFile of dataDir has been replaced, until ctx ends.
func Notify(ctx context.Context, dataDir string, changed func()) {
	if fd, err := unix.InotifyInit1(unix.IN_CLOEXEC | unix.IN_NONBLOCK); err == nil {
		watchFiles(ctx, os.NewFile(uintptr(fd), "inotify"), dataDir, changed)
	}
	for wait.Sleep(ctx, pollInterval) {
		changed()
	}
}

// watchFiles returns when ctx ends or inotify fails.
func watchFiles(ctx context.Context, inotify *os.File, dataDir string, changed func()) {
	defer context.AfterFunc(ctx, func() { _ = inotify.Close() })()
	defer inotify.Close()
	raw, err := inotify.SyscallConn()
	if err != nil {
		return
	}
	watch := func(path string, events uint32) (err error) {
		closed := raw.Control(func(fd uintptr) { _, err = unix.InotifyAddWatch(int(fd), path, events) })
		return errors.Join(closed, err)
	}
	if errors.Join(watch(filepath.Dir(legacyLock), unix.IN_CREATE), watch(dataDir, unix.IN_MOVED_TO)) != nil {
		return
	}
	buffer := make([]byte, 4096)
	for relevant := true; ; {
		if relevant {
			_ = watch(legacyLock, unix.IN_CLOSE) // The file exists only after the first command.
			changed()
		}
		n, err := inotify.Read(buffer)
		if err != nil {
			return
		}
		relevant = isRelevant(buffer[:n], filepath.Base(legacyLock), filepath.Base(ScopeFile(dataDir)))
	}
}

// isRelevant reports whether an event is about one of the names, or about a watched file, whose events have no name.
func isRelevant(events []byte, names ...string) bool {
	for len(events) >= unix.SizeofInotifyEvent {
		end := unix.SizeofInotifyEvent + int(binary.NativeEndian.Uint32(events[unix.SizeofInotifyEvent-4:]))
		if name := unix.ByteSliceToString(events[unix.SizeofInotifyEvent:end]); name == "" || slices.Contains(names, name) {
			return true
		}
		events = events[end:]
	}
	return false
}
