package containerd

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/containerd/containerd/v2/core/mount"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/linux/safedir"
	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/internal/model/imagevolume"
)

// stageMounts returns a container's mounts with the sources that exist only for its start. Call release when the
// container has started: each tmpfs then ends with the container's mount namespace. The caller holds the pod's lock.
func (r *Runtime) stageMounts(ctx context.Context, s sandboxRecord, id string,
	mounts []runtime.Mount) (staged []runtime.Mount, release func() error, err error) {
	dir := filepath.Join(r.state.podDir(s.PodUID), "staged", id)
	release = func() error { return safedir.Remove(dir) }
	if err := release(); err != nil { // Remove the leftovers of an interrupted call.
		return nil, nil, err
	}
	if err := r.renewMemory(ctx, s.PodUID, mounts); err != nil {
		return nil, nil, err
	}
	if err := mountMemory(mounts); err != nil {
		return nil, nil, err
	}
	staged, err = mountTmpfs(mounts, filepath.Join(dir, "tmpfs"))
	if err == nil && s.FirstUser != 0 {
		staged, err = mapAll(staged, filepath.Join(dir, "mapped"), r.state.nsPath(s.PodUID, "user"))
	}
	if err != nil {
		return nil, nil, errors.Join(err, release())
	}
	return staged, release, nil
}

// renewMemory discards the shared memory that must be empty at this start.
func (r *Runtime) renewMemory(ctx context.Context, podUID string, mounts []runtime.Mount) error {
	i := slices.IndexFunc(mounts, func(m runtime.Mount) bool { return m.Memory && m.Renew })
	if i < 0 {
		return nil
	}
	inUse, err := r.anyRuns(ctx, podUID, mounts[i].SharedWith)
	if err != nil || inUse {
		return err
	}
	return safedir.Remove(mounts[i].Host)
}

func (r *Runtime) anyRuns(ctx context.Context, podUID string, names []string) (bool, error) {
	if len(names) == 0 {
		return false, nil
	}
	all, err := r.containersOf(ctx, podUID, true)
	if err != nil {
		return false, err
	}
	for _, ctr := range all {
		state, err := r.inspect(ctx, podUID, ctr)
		if err != nil {
			return false, err
		}
		if state.State == runtime.Running && slices.Contains(names, state.Name) {
			return true, nil
		}
	}
	return false, nil
}

// mountTmpfs gives each mount without a source a new tmpfs in dir. A tmpfs in the OCI spec would not get its mode: runc before
// 1.1.8 copies that of the mount point.
func mountTmpfs(mounts []runtime.Mount, dir string) ([]runtime.Mount, error) {
	staged := slices.Clone(mounts)
	for i := range staged {
		m := &staged[i]
		if m.Host != "" {
			continue
		}
		m.Host = filepath.Join(dir, strconv.Itoa(i))
		if err := os.MkdirAll(m.Host, 0o700); err != nil {
			return nil, err
		}
		options := slices.Concat([]string{"nosuid", "nodev", "noexec"}, dockercompat.TmpfsOptions(m.Options), []string{"rw"})
		if err := (&mount.Mount{Type: "tmpfs", Source: "tmpfs", Options: options}).Mount(m.Host); err != nil {
			return nil, fmt.Errorf("mount tmpfs %s with the options %q: %w", m.Container, m.Options, err)
		}
		if err := makeMountPoints(*m, mounts); err != nil {
			return nil, fmt.Errorf("create the mount points in tmpfs %s: %w", m.Container, err)
		}
	}
	return staged, nil
}

// makeMountPoints prepares a new tmpfs for the mounts below it, which runc cannot do in a read-only mount.
func makeMountPoints(parent runtime.Mount, mounts []runtime.Mount) error {
	for _, m := range mounts {
		below, _ := imagevolume.Within(parent.Container, filepath.Clean(m.Container))
		if !parent.ReadOnly || !filepath.IsLocal(below) {
			continue
		}
		point := filepath.Join(parent.Host, below)
		source, err := os.Stat(m.Host)
		if err != nil || source.IsDir() {
			err = os.MkdirAll(point, 0o755)
		} else if err = os.MkdirAll(filepath.Dir(point), 0o755); err == nil {
			err = os.WriteFile(point, nil, 0o644)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
