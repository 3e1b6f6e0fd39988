package containerd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"syscall"

	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/pkg/oci"
	"github.com/moby/sys/signal"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/musterhq/muster/agent/runtime"
)

// withProcess combines a container's settings with its image's, as containerd's CRI plugin does.
// oci.WithImageConfig differs: it resolves the image's user even if the pod replaces that user.
func withProcess(c runtime.ContainerConfig, image ocispec.ImageConfig) oci.SpecOpts {
	opts := []oci.SpecOpts{withArgs(c, image), oci.WithProcessCwd(cmp.Or(c.WorkingDir, image.WorkingDir, "/")), oci.WithDefaultPathEnv}
	if c.TTY {
		opts = append(opts, oci.WithTTY)
	}
	var user runtime.User
	if c.User != nil {
		user = *c.User
	}
	return oci.Compose(append(opts,
		oci.WithEnv([]string{"HOSTNAME=" + c.Hostname}), oci.WithEnv(image.Env), oci.WithEnv(c.Env), withUser(user, image.User))...)
}

// withArgs lets a command replace both ENTRYPOINT and CMD, and args only CMD.
func withArgs(c runtime.ContainerConfig, image ocispec.ImageConfig) oci.SpecOpts {
	command, args := c.Command, c.Args
	if len(command) == 0 {
		if !c.ClearEntrypoint && !slices.Equal(image.Entrypoint, []string{""}) { // This value clears a base image's entrypoint.
			command = image.Entrypoint
		}
		if len(args) == 0 {
			args = image.Cmd
		}
	}
	return func(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
		s.Process.Args = slices.Concat(command, args)
		if len(s.Process.Args) == 0 {
			return errors.New("no command specified")
		}
		return nil
	}
}

// maxSignal is SIGRTMAX.
const maxSignal = 64

// stopSignal parses a container's stop signal. A missing or invalid one is SIGTERM: an image must
// not be able to keep its pod from terminating.
func stopSignal(name string) syscall.Signal {
	if s, err := signal.ParseSignal(name); err == nil && s > 0 && s <= maxSignal {
		return s
	}
	return syscall.SIGTERM
}
