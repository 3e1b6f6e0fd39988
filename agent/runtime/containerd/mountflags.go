package containerd

import (
	"cmp"
	"slices"

	"github.com/containerd/containerd/v2/core/mount"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
)

// bindFlags returns the restrictive flags of a container's bind mount. They are those of its source, with one
// exception. Hardening guides mount /var with noexec, but pods run scripts from ConfigMaps and emptyDir volumes, and
// runc 1.2 clears the flag for the kubelet. It is therefore cleared for volumes that merely share the mount of
// stateDir. A volume with mount options has a dedicated mount.
//
// locked is true in a user namespace, where the kernel does not let runc clear a flag.
func bindFlags(m runtime.Mount, stateDir string, locked bool) []string {
	flags := mountedWith(m.Host)
	if locked || !slices.Contains(flags, "noexec") || !sameMount(cmp.Or(m.SubPathOf, m.Host), stateDir) {
		return flags
	}
	if slices.Contains(flags, "nosuid") {
		return []string{"nodev", "nosuid"}
	}
	return []string{"nodev"} // Without any flag, runc 1.1 would not remount.
}

// mountedWith returns the restrictive flags of the mount that contains a path. Unless they are repeated, runc
// clears them when it remounts.
func mountedWith(name string) []string {
	var fs unix.Statfs_t
	if unix.Statfs(name, &fs) != nil {
		return nil
	}
	var out []string
	for flag, option := range map[int64]string{unix.ST_NOSUID: "nosuid", unix.ST_NODEV: "nodev", unix.ST_NOEXEC: "noexec"} {
		if fs.Flags&flag != 0 {
			out = append(out, option)
		}
	}
	return out
}

func sameMount(a, b string) bool {
	first, err := mount.Lookup(a)
	if err != nil {
		return false
	}
	second, err := mount.Lookup(b)
	return err == nil && first.ID == second.ID
}
