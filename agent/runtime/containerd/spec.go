package containerd

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/containerd/containerd/v2/contrib/seccomp"
	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/pkg/oci"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/musterhq/muster/agent/runtime"
)

// specOpts returns the options that turn containerd's default OCI spec into this container's.
func (r *Runtime) specOpts(ctx context.Context, s sandboxRecord, id string, c runtime.ContainerConfig, image ocispec.ImageConfig) ([]oci.SpecOpts, error) {
	d, err := inspectDaemon(ctx, r.cfg.Address)
	if err != nil {
		return nil, err
	}
	flags := func(m runtime.Mount) []string {
		return bindFlags(m, r.cfg.StateDir, d.inUserNamespace || s.FirstUser != 0)
	}
	opts := []oci.SpecOpts{
		withSpecVersion,
		oci.WithoutRunMount,
		withUlimits(c.Ulimits, d),
		withProcess(c, image),
		oci.WithCgroup(path.Join(s.CgroupPath, id)),
		r.withNamespaces(s, c),
		withMounts(c.Mounts, func() bool { return r.handlerFinder.recursiveReadOnly(s.OCI) }, flags),
		r.withIdleProgram,
		oci.WithAnnotations(c.Annotations),
		oci.WithAnnotations(criAnnotations(s, id, c)),
	}
	if c.ReadOnlyRoot {
		opts = append(opts, oci.WithRootFSReadonly())
	}
	opts = append(opts, privilegeOpts(c, d.capabilities)...)
	if c.Privileged && !s.OCI.NoHostDevices {
		opts = append(opts, oci.WithHostDevices, oci.WithAllDevicesAllowed)
	} else {
		opts = append(opts, oci.WithDefaultUnixDevices)
	}
	confinement, err := appArmorOpts(c)
	if err != nil {
		return nil, err
	}
	opts = append(opts, confinement...)
	opts = append(opts, withLimits(containerResources(s.CgroupPath, c.Resources)), withHugePages(c.HugePages), withOOMGroup(cgroupRoot))
	opts = append(opts, withDevices(c.Devices, s.OCI.OwnDevices), withDeviceRules(c.DeviceRules), withCDI(c, r.cfg.CDIDirs))
	adj := d.allowedOOMScoreAdj(c.OOMScoreAdj)
	return append(opts, func(_ context.Context, _ oci.Client, _ *containers.Container, spec *oci.Spec) error {
		spec.Process.OOMScoreAdj = &adj
		return nil
	}), nil
}

// withSpecVersion declares the oldest version of the OCI spec that has all the fields in use. crun before 1.14.3,
// as in Debian 12 and Ubuntu 24.04, rejects later versions.
func withSpecVersion(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
	s.Version = "1.1.0"
	return nil
}

func (r *Runtime) withNamespaces(s sandboxRecord, c runtime.ContainerConfig) oci.SpecOpts {
	return func(ctx context.Context, _ oci.Client, _ *containers.Container, spec *oci.Spec) error {
		list := r.sandboxNamespaces(s)
		if c.PrivateIPC {
			list = slices.DeleteFunc(list, func(n specs.LinuxNamespace) bool { return n.Type == specs.IPCNamespace })
			list = append(list, specs.LinuxNamespace{Type: specs.IPCNamespace})
		}
		switch {
		case c.PIDTarget != "":
			pid, err := r.pidOf(ctx, c.PIDTarget)
			if err != nil {
				return err
			}
			list = append(list, specs.LinuxNamespace{Type: specs.PIDNamespace, Path: fmt.Sprintf("/proc/%d/ns/pid", pid)})
		case s.SharePID && !c.PrivatePID:
			list = append(list, specs.LinuxNamespace{Type: specs.PIDNamespace, Path: s.Reaper.path()})
		case !c.HostPID || c.PrivatePID:
			list = append(list, specs.LinuxNamespace{Type: specs.PIDNamespace})
		}
		cgroups := specs.Mount{
			Destination: "/sys/fs/cgroup", Type: "cgroup", Source: "cgroup",
			Options: []string{"nosuid", "noexec", "nodev", "relatime", "ro"},
		}
		// As in every CRI runtime a privileged container sees the machine's cgroups.
		switch {
		case unified() && c.Privileged:
			same, err := sharedCgroupOptions()
			if err != nil {
				return err
			}
			cgroups.Options = append(cgroups.Options, same...)
		case unified():
			list = append(list, specs.LinuxNamespace{Type: specs.CgroupNamespace})
		}
		spec.Linux.Namespaces = list
		spec.Linux.UIDMappings, spec.Linux.GIDMappings = s.userMappings(), s.userMappings()
		spec.Mounts = append(spec.Mounts, cgroups)
		return nil
	}
}

// sandboxNamespaces returns the sandbox's namespaces and a private mount namespace.
func (r *Runtime) sandboxNamespaces(s sandboxRecord) []specs.LinuxNamespace {
	own := map[string]specs.LinuxNamespaceType{
		"net": specs.NetworkNamespace, "ipc": specs.IPCNamespace, "uts": specs.UTSNamespace, "user": specs.UserNamespace,
	}
	list := []specs.LinuxNamespace{{Type: specs.MountNamespace}}
	for _, kind := range s.kinds() {
		list = append(list, specs.LinuxNamespace{Type: own[kind], Path: r.state.nsPath(s.PodUID, kind)})
	}
	return list
}

// pidOf is the first process of a running container.
func (r *Runtime) pidOf(ctx context.Context, id string) (uint32, error) {
	task, _, err := r.taskOf(ctx, id)
	if err != nil {
		return 0, fmt.Errorf("find the processes of container %s: %w", id, err)
	}
	return task.Pid(), nil
}

func privilegeOpts(c runtime.ContainerConfig, allCaps []string) []oci.SpecOpts {
	if c.Privileged {
		return []oci.SpecOpts{
			oci.WithCapabilities(allCaps), oci.WithMaskedPaths(nil), oci.WithReadonlyPaths(nil),
			oci.WithWriteableSysfs, oci.WithWriteableCgroupfs, oci.WithApparmorProfile(""),
			oci.WithSeccompUnconfined, oci.WithNewPrivileges,
		}
	}
	opts := []oci.SpecOpts{capabilityOpts(c.AddCaps, c.DropCaps, allCaps)}
	if !c.NoNewPrivs {
		opts = append(opts, oci.WithNewPrivileges)
	}
	if c.UnmaskedProc {
		opts = append(opts, oci.WithMaskedPaths(nil), oci.WithReadonlyPaths(nil))
	}
	switch c.Seccomp {
	case runtime.SeccompUnconfined:
	case "":
		// The filter depends on the capabilities, so it comes after them.
		opts = append(opts, seccomp.WithDefaultProfile())
	default:
		opts = append(opts, seccomp.WithProfile(c.Seccomp))
	}
	return opts
}

func capabilityOpts(add, drop, allCaps []string) oci.SpecOpts {
	var opts []oci.SpecOpts
	for _, name := range add {
		if name == "ALL" {
			opts = append(opts, oci.WithCapabilities(allCaps))
		}
	}
	for _, name := range drop {
		if name == "ALL" {
			opts = append(opts, oci.WithCapabilities(nil))
		}
	}
	opts = append(opts, oci.WithAddedCapabilities(prefixed(add)), oci.WithDroppedCapabilities(prefixed(drop)))
	return oci.Compose(opts...)
}

func prefixed(names []string) []string {
	var out []string
	for _, n := range names {
		if n != "ALL" {
			out = append(out, "CAP_"+n)
		}
	}
	return out
}

func withLimits(res *specs.LinuxResources) oci.SpecOpts {
	return func(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
		s.Linux.Resources.CPU, s.Linux.Resources.Memory, s.Linux.Resources.Pids = res.CPU, res.Memory, res.Pids
		return nil
	}
}
