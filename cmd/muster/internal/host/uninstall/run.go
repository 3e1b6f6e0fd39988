package uninstall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/image"
	"github.com/musterhq/muster/cmd/muster/internal/daemon/lock"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/services/apiserver/backup"
)

// Check returns an error if a process that is not a systemd service uses the data.
func (m Machine) Check() error {
	for _, p := range m.Running {
		if p.isManual() {
			return fmt.Errorf("muster is running on %s (process %d) and is not a systemd service: stop it first", m.DataDir, p.Pid)
		}
	}
	return nil
}

// Run prints and runs the steps of a Plan. It continues after a failure but skips Options.Stopped, and the last
// step, because the next run needs the data directory to resume.
func (m Machine) Run(ctx context.Context, out io.Writer, steps []Step) error {
	var errs []error
	locked := false
	for i, step := range steps {
		if !locked && !step.stops {
			release, err := m.lockData()
			if err != nil { // A failed stop step may explain why the lock is still held.
				return errors.Join(append(errs, err)...)
			}
			defer release()
			locked = true
		}
		if (step.strict || i == len(steps)-1) && len(errs) > 0 {
			break
		}
		if _, err := fmt.Fprintln(out, step.What); err != nil {
			return err
		}
		err := step.Do(ctx)
		if left := (*LeftError)(nil); errors.As(err, &left) {
			_, err = fmt.Fprintln(out, left)
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// lockData prevents processes from starting on the members' data until release is called.
func (m Machine) lockData() (release func(), err error) {
	var taken []func()
	release = func() {
		for _, f := range taken {
			f()
		}
	}
	for _, one := range m.Members {
		f, err := lock.Take(one.locked())
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			release()
			return nil, err
		}
		taken = append(taken, f)
	}
	return release, nil
}

const identityFile = "membership.json"

// ownedEntry matches what members create in their directories. Anything else, such as a saved snapshot, is
// the user's.
var ownedEntry = regexp.MustCompile(`^((membership|machine)\.json|kubeconfig|installation|last-error|crashes(\.new)?|recovery\.key|restored-file|restored-from\.(json|credentials|crt))(\..*\.tmp)?$|^(pki|runtime|agent|images(\.tmp)?|removed\.\w+|server-metrics|trial-restore\.tmp|raft(\.before-recovery-.*)?)$`)

// LeftError lists the paths that were kept because they are not Muster's to delete.
type LeftError struct{ Paths []string }

func (e *LeftError) Error() string {
	return "kept (your data, not created by Muster, or on a separate disk): " + strings.Join(e.Paths, ", ")
}

// removeData deletes the members' directories, and their parent if it is then empty.
func (m Machine) removeData(o Options) error {
	if m.Node != nil {
		_ = m.Node.DiscardCaptures() // The volumes directory may stay. A failed disk must not stop the removal.
	}
	keep := ""
	if m.Node != nil && !o.Volumes {
		// Pods may have written to them since Find.
		volumes, err := m.Node.Volumes()
		if err != nil {
			return err
		}
		if len(volumes) > 0 {
			keep = m.Node.VolumesDir()
		}
	}
	var left []string
	for _, one := range m.Members {
		others, err := one.remove(keep)
		if err != nil {
			return err
		}
		left = append(left, others...)
	}
	if m.Node != nil { // The directory may have been deleted manually and recreated by an earlier step.
		_ = os.Remove(filepath.Join(m.Node.DataDir, "agent"))
		_ = os.Remove(m.Node.DataDir)
	}
	left = append(left, m.movedAside()...)
	if len(left) > 0 {
		return &LeftError{Paths: left}
	}
	return removeIfEmpty(m.DataDir)
}

// movedAside returns the data of earlier members, such as the server.old of a restore. It has keys and Secrets.
func (m Machine) movedAside() (dirs []string) {
	entries, _ := os.ReadDir(m.DataDir) // The directory may have been deleted with its member.
	for _, entry := range entries {
		dir := filepath.Join(m.DataDir, entry.Name())
		if member, _ := find(dir, ""); member != nil {
			dirs = append(dirs, dir)
		}
	}
	return dirs
}

// remove deletes what the member created, except the directory keep. The identity is deleted last, because it
// marks the directory as a member's.
func (m Member) remove(keep string) (left []string, err error) {
	if err := removeBackups(filepath.Join(m.Dir, backup.DefaultDirectory)); err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(m.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		path := filepath.Join(m.Dir, entry.Name())
		elsewhere, err := onOtherDisk(path)
		switch {
		case err != nil:
			return nil, err
		case entry.Name() == identityFile:
		case elsewhere || !ownedEntry.MatchString(entry.Name()) || hasUserImages(path):
			left = append(left, path)
		case keep != "" && path == filepath.Dir(keep):
			if err := removeSiblings(keep); err != nil {
				return nil, err
			}
			left = append(left, keep)
		default:
			if err := safedir.Remove(path); err != nil {
				return nil, err
			}
		}
	}
	if err := os.Remove(filepath.Join(m.Dir, identityFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	return left, removeIfEmpty(m.Dir)
}

// hasUserImages reports whether path is an --images-dir with archives. A server's registry has the same name,
// and the default of that flag is inside a member whose data directory is /var/lib/muster.
func hasUserImages(path string) bool {
	if filepath.Base(path) != "images" {
		return false
	}
	entries, _ := os.ReadDir(path) // The removal reports an unreadable directory.
	return slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return image.IsArchive(e.Name()) })
}

// removeSiblings deletes the other entries of keep's parent directory.
func removeSiblings(keep string) error {
	entries, err := os.ReadDir(filepath.Dir(keep))
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if path := filepath.Join(filepath.Dir(keep), entry.Name()); path != keep {
			if err := safedir.Remove(path); err != nil {
				return err
			}
		}
	}
	return nil
}

// onOtherDisk reports whether a member's subdirectory is a mount point or a symlink, for example to put the
// Raft log on a faster disk. That disk and its contents are the user's.
func onOtherDisk(path string) (bool, error) {
	info, err := os.Lstat(path)
	switch {
	case err != nil:
		return false, err
	case info.IsDir():
		return mountinfo.Mounted(path)
	case info.Mode()&fs.ModeSymlink == 0:
		return false, nil
	}
	target, err := os.Stat(path)
	return err == nil && target.IsDir(), nil
}

// removeIfEmpty removes dir unless it has entries or is a mount point.
func removeIfEmpty(dir string) error {
	err := os.Remove(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, unix.ENOTEMPTY) || errors.Is(err, unix.EBUSY) {
		return nil
	}
	return err
}
