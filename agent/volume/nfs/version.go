package nfs

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// negotiate calls try with one protocol version after another, like mount.nfs, unless the options choose a version.
// NFSv3 needs either rpcbind on the node, for its locks, or the option nolock.
func negotiate(options []string, rpcbind bool, try func(options []string) error) error {
	if choosesVersion(options) {
		return try(options)
	}
	var err error
	for _, version := range []string{"4.2", "4.1", "4.0"} {
		err = try(append(slices.Clone(options), "vers="+version))
		if !errors.Is(err, unix.EPROTONOSUPPORT) && !errors.Is(err, unix.EINVAL) {
			break
		}
	}
	// A server's NFSv4 tree can lack a path that it exports with NFSv3.
	mayBeV3 := errors.Is(err, unix.EPROTONOSUPPORT) || errors.Is(err, unix.ENOENT) || errors.Is(err, os.ErrPermission)
	if !mayBeV3 {
		return err
	}
	if !rpcbind && !slices.Contains(options, "nolock") {
		return fmt.Errorf("%w; to also try NFSv3, run rpcbind and rpc.statd on the node, or add the mount option nolock", err)
	}
	v3Err := try(append(slices.Clone(options), "vers=3"))
	if v3Err != nil {
		return fmt.Errorf("%w with NFSv4, and %w with NFSv3", err, v3Err)
	}
	return nil
}

func choosesVersion(options []string) bool {
	return slices.ContainsFunc(options, func(o string) bool {
		name, _, _ := strings.Cut(o, "=")
		return name == "vers" || name == "nfsvers" || name == "minorversion" || name == "v3"
	})
}

func hasRPCBind() bool {
	_, err := os.Stat("/run/rpcbind.sock")
	return err == nil
}
