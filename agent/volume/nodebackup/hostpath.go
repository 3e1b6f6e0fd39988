package nodebackup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/agent/volume/directory"
	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/linux/durable"
	"github.com/musterhq/muster/internal/linux/filetree"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/poddata"
	"github.com/musterhq/muster/internal/restic"
	"github.com/musterhq/muster/internal/restic/remote"
	volumev1 "github.com/musterhq/muster/proto/muster/volume/v1"
)

// partialSuffix ends the name of the directory that a restore fills, next to its target.
const partialSuffix = ".muster-restore"

// Host describes the node, for the backups and restores of host paths.
type Host struct {
	// DataDir is the agent's data directory, which no host path may overlap.
	DataDir string
	Pods    func() []*corev1.Pod
	// MayBeRunning reports whether a pod may have a running container.
	MayBeRunning func(podUID string) bool
	BackedUp     volume.BackedUp
}

// sources returns the host paths among the volumes, by handle.
func (h Host) sources(ctx context.Context, volumes []*volumev1.TransferVolume) (map[string]snapshot.HostDir, error) {
	dirs := map[string]snapshot.HostDir{}
	for _, v := range volumes {
		path := v.GetHostPath()
		if path == "" {
			continue
		}
		resolved, err := h.source(ctx, path)
		if err != nil {
			return nil, &remote.VolumeError{Handle: v.GetHandle(), Err: fmt.Errorf("volume %s: %w", v.GetHandle(), err)}
		}
		dirs[v.GetHandle()] = snapshot.HostDir{Path: path, Resolved: resolved}
	}
	return dirs, nil
}

// source returns a path without symlinks, if it can be backed up.
func (h Host) source(ctx context.Context, path string) (string, error) {
	resolved, err := h.resolve(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", cmp.Or(h.BackedUp.Admit(ctx, path), err)
	case err != nil:
		return "", err
	}
	if err := h.checkWhole(path, resolved); err != nil {
		return "", err
	}
	return resolved, h.BackedUp.Admit(ctx, path)
}

// resolve returns an existing path without symlinks, if it is one that Muster may read or write.
func (h Host) resolve(path string) (string, error) {
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", err
	}
	return resolved, h.checkAllowed(resolved)
}

func (h Host) checkAllowed(resolved string) error {
	own, err := filepath.Abs(h.DataDir)
	if err == nil {
		own, err = filepath.EvalSymlinks(own)
	}
	switch {
	case err != nil:
		return err
	case !filepath.IsAbs(resolved), poddata.IsSystem(resolved):
		return fmt.Errorf("%s belongs to the system: choose a directory with an application's data", resolved)
	case poddata.Within(resolved, own), poddata.Within(own, resolved):
		return fmt.Errorf("%s overlaps the agent's data directory %s: choose another directory", resolved, own)
	}
	return nil
}

// checkWhole returns an error if a backup of a host path would omit data that seems to be in it.
func (h Host) checkWhole(path, resolved string) error {
	info, err := os.Stat(resolved)
	if err != nil {
		return err
	}
	if !info.IsDir() && !info.Mode().IsRegular() {
		return fmt.Errorf("%s is neither a directory nor a regular file, and has no data to back up: exclude it", path)
	}
	mounts, err := mountinfo.GetMounts(mountinfo.PrefixFilter(resolved))
	if err != nil {
		return err
	}
	for _, m := range mounts {
		if !info.IsDir() {
			return fmt.Errorf("the file %s is a mount point: include the file that is mounted there instead", path)
		}
		if m.Mountpoint != resolved {
			return fmt.Errorf("a backup of %s would omit the file system at %s: include the subdirectories separately", path, m.Mountpoint)
		}
	}
	for _, pod := range h.Pods() {
		for _, used := range poddata.HostDataOf(pod) {
			if !poddata.Within(used, path) {
				continue
			}
			if target, err := filepath.EvalSymlinks(used); err == nil && !poddata.Within(target, resolved) {
				return fmt.Errorf("a backup of %s would omit %s, which links to %s: include the subdirectories separately", path, used, target)
			}
		}
	}
	return nil
}

// restore fills a new directory, and then gives it or its single file the name of the host path. It adds a directory that
// it leaves for the next attempt to partials.
func (h Host) restore(ctx context.Context, session *remote.Session, request *volumev1.TransferRestore, partials map[string]bool) error {
	v := request.GetVolume()
	target, err := h.prepareTarget(v.GetHostPath())
	if err != nil {
		return err
	}
	repo, err := restic.OpenWithKey(ctx, session.Backend(0), v.GetKey())
	if err != nil {
		return err
	}
	partial := filepath.Join(filepath.Dir(target), "."+filepath.Base(target)+partialSuffix)
	if err := preparePartial(partial, request.GetSize()); err != nil {
		return err
	}
	tree := restic.ID(v.GetTree())
	err = repo.RestoreSubtree(ctx, tree, request.GetSubdirectory(), partial, session.Report)
	if err != nil && !durable.IsDiskFull(err) && !errors.Is(err, fs.ErrNotExist) {
		partials[partial] = true
		return err
	}
	if err == nil {
		err = h.commit(partial, v.GetHostPath(), target)
	}
	if err != nil {
		return errors.Join(err, safedir.Remove(partial))
	}
	return session.Finish(tree, nil)
}

// preparePartial creates the directory for a restore of a size, unless an earlier attempt has left it.
func preparePartial(partial string, size int64) error {
	// Only a complete restore changes the owner and the mode. Anything else under that name is not trusted.
	var found unix.Stat_t
	err := unix.Lstat(partial, &found)
	if err == nil && found.Mode == unix.S_IFDIR|0o700 && int(found.Uid) == os.Geteuid() {
		used, _ := safedir.Usage(partial) // What cannot be measured counts as missing.
		return checkSpace(filepath.Dir(partial), size-used.Bytes)
	}
	if err := safedir.Remove(partial); err != nil {
		return err
	}
	if err := checkSpace(filepath.Dir(partial), size); err != nil {
		return err
	}
	return os.Mkdir(partial, 0o700)
}

// prepareTarget creates the parent of a host path, and returns the path without symlinks.
func (h Host) prepareTarget(path string) (string, error) {
	target, err := resolveMissing(path)
	if err != nil {
		return "", err
	}
	if err := errors.Join(h.checkAllowed(target), h.checkVacant(path, target)); err != nil {
		return "", err
	}
	return target, os.MkdirAll(filepath.Dir(target), 0o755)
}

// resolveMissing resolves the symlinks in the part of a path that exists.
func resolveMissing(path string) (string, error) {
	if _, err := os.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return filepath.EvalSymlinks(path)
	}
	parent, err := resolveMissing(filepath.Dir(path))
	return filepath.Join(parent, filepath.Base(path)), err
}

// checkVacant returns an error unless the target is missing, or is empty and can be replaced.
func (h Host) checkVacant(path, target string) error {
	exists, hasData, err := volume.InspectHostPath(target)
	switch {
	case err != nil:
		return err
	case hasData:
		return directory.ErrHasData
	}
	if mounted, _ := mountinfo.Mounted(target); exists && mounted {
		return fmt.Errorf("%s is a mount point, which a restore cannot replace: restore into another directory, and copy the files", path)
	}
	for _, pod := range h.Pods() {
		for _, l := range poddata.Mounts(&pod.Spec) {
			uses := l.Kind == poddata.HostPath && (poddata.Within(l.Path, path) || poddata.Within(l.Path, target))
			if uses && h.MayBeRunning(string(pod.UID)) {
				return fmt.Errorf("pod %s/%s uses %s, and would not see the restored files: stop its workload", pod.Namespace, pod.Name, path)
			}
		}
	}
	return nil
}

// commit replaces nothing but an empty directory or file, even if files have appeared since the check.
func (h Host) commit(partial, path, target string) error {
	if err := h.checkVacant(path, target); err != nil {
		return err
	}
	if err := os.Remove(target); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("replace %s: %w", path, err)
	}
	if !hasSingleFile(partial) {
		return durable.Rename(partial, target)
	}
	if err := durable.Rename(filepath.Join(partial, filetree.SingleFile), target); err != nil {
		return err
	}
	return os.Remove(partial)
}

// hasSingleFile reports whether a restored tree stands for a host path that is a regular file.
func hasSingleFile(dir string) bool {
	info, err := os.Lstat(filepath.Join(dir, filetree.SingleFile))
	if err != nil || !info.Mode().IsRegular() {
		return false
	}
	entries, _ := os.ReadDir(dir)
	return len(entries) == 1
}

func checkSpace(dir string, size int64) error {
	var disk unix.Statfs_t
	if err := unix.Statfs(dir, &disk); err != nil {
		return fmt.Errorf("measure the free space in %s: %w", dir, err)
	}
	if free := int64(disk.Bavail) * disk.Bsize; free < size {
		return fmt.Errorf("%s has %d MiB free, and the restore needs %d MiB: free disk space, or restore to another directory", dir, free>>20, size>>20)
	}
	return nil
}
