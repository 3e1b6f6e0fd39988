package containerd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/pkg/oci"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/musterhq/muster/agent/host/tmpfs"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

// sharedMemory is what every CRI runtime gives a pod at /dev/shm.
const sharedMemory = "mode=1777,size=64m"

func mountMemory(mounts []runtime.Mount) error {
	for _, m := range mounts {
		if !m.Memory {
			continue
		}
		settings := slices.DeleteFunc(dockercompat.TmpfsOptions(m.Options), func(o string) bool { return !strings.Contains(o, "=") })
		if err := tmpfs.Ensure(m.Host, strings.Join(append([]string{sharedMemory}, settings...), ",")); err != nil {
			return err
		}
	}
	return nil
}

// withMounts appends mounts to the standard ones, replaces those with the same target, and sorts parents
// before children. The standard mounts stay first: below a mount that is shared with the host, such as
// Calico's /sys/fs, they would propagate to the host.
func withMounts(mounts []runtime.Mount, recursiveReadOnly func() bool, flags func(runtime.Mount) []string) oci.SpecOpts {
	return func(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
		s.Mounts = slices.DeleteFunc(s.Mounts, func(d specs.Mount) bool {
			return slices.ContainsFunc(mounts, func(m runtime.Mount) bool { return replaces(path.Clean(m.Container), d.Destination) })
		})
		standard := len(s.Mounts)
		for _, m := range mounts {
			target := path.Clean(m.Container)
			var err error
			if m.Host, err = hostSource(m.Host); err != nil {
				return fmt.Errorf("resolve the source of mount %s: %w", target, err)
			}
			if err := allowPropagation(s, m); err != nil {
				return err
			}
			if m.RecursiveReadOnly == runtime.ReadOnlyAlways && !recursiveReadOnly() {
				return fmt.Errorf("%s cannot be read-only recursively: this needs Linux 5.12, and runc 1.1 or another OCI runtime that supports it", target)
			}
			mount := specMount(m, target, recursiveReadOnly)
			mount.Options = append(mount.Options, flags(m)...)
			s.Mounts = append(s.Mounts, mount)
		}
		slices.SortStableFunc(s.Mounts[standard:], func(a, b specs.Mount) int { return depth(a.Destination) - depth(b.Destination) })
		return nil
	}
}

// hostSource resolves symlinks on the host. runc would resolve them as the container's process, for which
// /proc/net differs. A missing path is recreated as a directory.
func hostSource(name string) (string, error) {
	if _, err := os.Stat(name); errors.Is(err, os.ErrNotExist) {
		if err := os.MkdirAll(name, 0o755); err != nil {
			return "", err
		}
	}
	return filepath.EvalSymlinks(name)
}

// replaces reports whether a mount replaces a standard mount. A mount at /dev replaces everything below /dev.
func replaces(target, standard string) bool {
	return target == standard || (target == "/dev" && strings.HasPrefix(standard, "/dev/"))
}

func depth(target string) int { return strings.Count(strings.TrimSuffix(target, "/"), "/") }

func specMount(m runtime.Mount, target string, recursiveReadOnly func() bool) specs.Mount {
	mount := specs.Mount{Destination: target, Source: m.Host, Type: "bind", Options: []string{"rbind", cmp.Or(m.Propagation, "rprivate")}}
	if m.Memory {
		mount.Options = append(mount.Options, "nosuid", "nodev", "noexec")
	}
	access := "rw"
	if m.ReadOnly {
		access = "ro"
		if m.RecursiveReadOnly != runtime.ReadOnlyTopOnly && recursiveReadOnly() {
			access = "rro"
		}
	}
	mount.Options = append(mount.Options, access)
	return mount
}

// allowPropagation enables mount propagation between the host and the container. runc isolates the
// container's root by default, and the kernel does not propagate from or to a private mount.
func allowPropagation(s *oci.Spec, m runtime.Mount) error {
	if m.Propagation == "" {
		return nil
	}
	on, err := mount.Lookup(m.Host)
	if err != nil {
		return fmt.Errorf("find the mount that contains %s: %w", m.Host, err)
	}
	shared, slave := strings.Contains(on.Optional, "shared:"), strings.Contains(on.Optional, "master:")
	switch {
	case m.Propagation == "rshared" && !shared:
		return fmt.Errorf("path %q is mounted on %q but it is not a shared mount; run \"mount --make-rshared %s\" on the node", m.Host, on.Mountpoint, on.Mountpoint)
	case m.Propagation == "rslave" && !shared && !slave:
		return fmt.Errorf("path %q is mounted on %q but it is not a shared or slave mount; run \"mount --make-rshared %s\" on the node", m.Host, on.Mountpoint, on.Mountpoint)
	}
	if s.Linux.RootfsPropagation != "rshared" {
		s.Linux.RootfsPropagation = m.Propagation
	}
	return nil
}
