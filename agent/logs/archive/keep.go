package archive

import (
	"cmp"
	"crypto/rand"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/internal/linux/durable"
)

// maxBacklog is what can be compressed between two sweeps. Beyond it, rotated files are left for later.
const maxBacklog = compressRate * int64(sweepInterval/time.Second)

// Keep implements logs.Store.Keep. It only links the files into the archive, and Run compresses them later.
func (a *Archive) Keep(p logs.Pod, container string, attempt int) {
	if !a.enabled() {
		return
	}
	paths, err := a.livePaths(p, false)
	for _, path := range paths {
		if container == "" || strings.HasPrefix(path, a.cfg.Live.Path(p, container, attempt)) {
			err = cmp.Or(a.keep(p, path), err)
		}
	}
	a.report(err)
}

// identity recognizes a rotated file without opening it.
type identity struct {
	inode    uint64
	modified int64
}

// sweep archives the rotated files that the previous sweep did not, and returns those that are done. It does
// not rely on the archive's content, or it would add a dropped file again and again.
func (a *Archive) sweep(before map[identity]bool) map[identity]bool {
	a.mu.Lock()
	pods := slices.Collect(maps.Values(a.pods)) // The random order shares the backlog among the pods.
	a.mu.Unlock()
	done := map[identity]bool{}
	var failed error
	for _, p := range pods {
		paths, err := a.livePaths(p.Pod, false)
		failed = cmp.Or(failed, err)
		for _, path := range slices.Backward(paths) { // oldest first
			if strings.HasSuffix(path, rawSuffix) {
				continue
			}
			var stat syscall.Stat_t
			if syscall.Lstat(path, &stat) != nil {
				continue
			}
			id := identity{stat.Ino, stat.Mtim.Nano()}
			done[id] = before[id]
			if !done[id] && !a.backlogged() {
				err := a.keep(p.Pod, path)
				done[id], failed = err == nil && unchanged(path, stat.Ino), cmp.Or(failed, err)
			}
		}
	}
	a.report(failed)
	return done
}

// unchanged reports whether no rotation has moved another file to the path.
func unchanged(path string, inode uint64) bool {
	var stat syscall.Stat_t
	return syscall.Lstat(path, &stat) == nil && stat.Ino == inode
}

func (a *Archive) backlogged() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	var waiting int64
	for _, f := range a.queue {
		waiting += f.size
	}
	return waiting >= maxBacklog
}

// keep adds a live file to the archive, uncompressed, unless it is there already or has expired.
func (a *Archive) keep(p logs.Pod, path string) error {
	opened, f, err := openLive(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer opened.Close()
	stem := filepath.Join(a.podDir(p), f.stem())
	if exists(stem+rawSuffix) || exists(stem+packedSuffix) || a.expired(f) {
		return nil
	}
	temp, err := a.tempPath()
	if err != nil {
		return err
	}
	defer os.Remove(temp)
	// Link the open file, because a rotation may have renamed it. Between two mounts, only copying works.
	if unix.Linkat(unix.AT_FDCWD, "/proc/self/fd/"+strconv.Itoa(int(opened.Fd())), unix.AT_FDCWD, temp, unix.AT_SYMLINK_FOLLOW) != nil {
		if err := create(temp, func(to *os.File) error { _, err := io.CopyN(to, opened, f.size); return err }); err != nil {
			return err
		}
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if _, err := readRecord(a.podDir(p)); err != nil {
		if err := a.writeRecord(cmp.Or(a.pods[p.UID], &pod{Pod: p})); err != nil {
			return err
		}
	}
	f.path = stem + rawSuffix
	if err := durable.RenameNoSync(temp, f.path); err != nil {
		return err
	}
	a.queue, a.raw = append(a.queue, f), a.raw+cost(f.size)
	a.signal()
	return nil
}

// compress replaces a raw file of the archive. The compressed file is durable before the raw file is removed.
func (a *Archive) compress(f file, p *packer) error {
	raw, err := os.Open(f.path)
	if err != nil {
		return err
	}
	defer raw.Close()
	temp, err := a.tempPath()
	if err != nil {
		return err
	}
	defer os.Remove(temp)
	var size int64
	err = create(temp, func(to *os.File) (err error) {
		if err := p.pack(to, raw); err != nil {
			return err
		}
		size, err = to.Seek(0, io.SeekCurrent)
		return errors.Join(err, to.Sync())
	})
	if err != nil {
		return err
	}
	a.mu.Lock()
	err = durable.RenameNoSync(temp, strings.TrimSuffix(f.path, rawSuffix)+packedSuffix)
	a.packed += cost(size)
	a.mu.Unlock()
	if err := cmp.Or(err, durable.SyncDir(filepath.Dir(f.path))); err != nil {
		return err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	if err := os.Remove(f.path); err != nil {
		return err
	}
	a.raw -= cost(f.size)
	return nil
}

func (a *Archive) tempPath() (string, error) {
	return filepath.Join(a.tempDir(), rand.Text()), os.MkdirAll(a.tempDir(), 0o700)
}

func create(path string, write func(*os.File) error) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(write(f), f.Close())
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}
