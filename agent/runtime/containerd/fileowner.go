package containerd

import (
	"context"
	"os"
	"slices"
	"syscall"

	"github.com/containerd/containerd/v2/client"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/musterhq/muster/agent/runtime"
)

// giveToUser applies runtime.Mount.ForUser. Only the container's spec has the IDs of a user that the image names.
func giveToUser(ctx context.Context, ctr client.Container, mounts []runtime.Mount) error {
	for _, m := range mounts {
		if !m.ForUser {
			continue
		}
		spec, err := ctr.Spec(ctx)
		if err != nil {
			return err
		}
		info, err := os.Stat(m.Host)
		if err != nil {
			return err
		}
		if user := spec.Process.User; info.Mode().IsRegular() && !mayWrite(user, info.Sys().(*syscall.Stat_t)) {
			_ = os.Chown(m.Host, int(user.UID), -1) // An NFS server may deny that, and the container can still read the file.
		}
	}
	return nil
}

// mayWrite counts the owner as a writer, because the owner can change the mode.
func mayWrite(user specs.User, file *syscall.Stat_t) bool {
	switch {
	case user.UID == 0 || user.UID == file.Uid:
		return true
	case user.GID == file.Gid || slices.Contains(user.AdditionalGids, file.Gid):
		return file.Mode&0o020 != 0
	}
	return file.Mode&0o002 != 0
}
