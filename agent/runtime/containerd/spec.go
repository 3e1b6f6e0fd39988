package containerd

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/contrib/seccomp"
	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/pkg/oci"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/musterhq/muster/agent/logs/console"
	"github.com/musterhq/muster/agent/runtime"
)

// specOpts says how containerd's default specification becomes this container's.
func (r *Runtime) specOpts(ctx context.Context, s sandboxRecord, id string, c runtime.ContainerConfig, img client.Image) ([]oci.SpecOpts, error) {
	d, err := inspectDaemon(ctx, r.cfg.Address)
	if err != nil {
		return nil, err
	}
	opts := []oci.SpecOpts{
		oci.WithoutRunMount,
		withoutRlimits,
		oci.WithImageConfigArgs(img, c.Args),
		withCommand(c.Command, c.Args),
		withTerminal(c.TTY),
		withDefaultEnv(defaultPath, "HOSTNAME="+c.Hostname),
		oci.WithEnv(c.Env),
		oci.WithCgroup(path.Join(s.CgroupPath, id)),
		r.withNamespaces(s, c),
		withMounts(c.Mounts),
	}
	if c.WorkingDir != "" {
		opts = append(opts, oci.WithProcessCwd(c.WorkingDir))
	}
	if c.Stdin && !c.TTY {
		opts = append(opts, oci.WithAnnotations(map[string]string{stdinAnnotation: filepath.Join(r.consoleDir(s.PodUID, id), console.Stdin)}))
	}
	if c.ReadOnlyRoot {
		opts = append(opts, oci.WithRootFSReadonly())
	}
	opts = append(opts, userOpts(c.User)...)
	opts = append(opts, privilegeOpts(c, d.capabilities)...)
	confinement, err := appArmorOpts(c)
	if err != nil {
		return nil, err
	}
	opts = append(opts, confinement...)
	opts = append(opts, withLimits(containerResources(s.CgroupPath, c.Resources)), withHugePages(c.HugePages))
	adj := d.allowedOOMScoreAdj(c.OOMScoreAdj)
	return append(opts, func(_ context.Context, _ oci.Client, _ *containers.Container, spec *oci.Spec) error {
		spec.Process.OOMScoreAdj = &adj
		return nil
	}), nil
}

// withoutRlimits leaves containers those of containerd, as every CRI runtime does.
func withoutRlimits(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
	s.Process.Rlimits = nil
	return nil
}

// withTerminal gives a container a terminal.
func withTerminal(tty bool) oci.SpecOpts {
	return func(ctx context.Context, c oci.Client, ctr *containers.Container, s *oci.Spec) error {
		s.Process.Terminal = tty
		if !tty {
			return nil
		}
		return withDefaultEnv("TERM=xterm")(ctx, c, ctr, s)
	}
}

// defaultPath is where programs are looked for when an image has variables, but no PATH.
const defaultPath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// withDefaultEnv sets variables that the image does not set. Those of the pod come later
// and replace both.
func withDefaultEnv(variables ...string) oci.SpecOpts {
	return func(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
		for _, v := range variables {
			name, _, _ := strings.Cut(v, "=")
			if !slices.ContainsFunc(s.Process.Env, func(e string) bool { return strings.HasPrefix(e, name+"=") }) {
				s.Process.Env = append(s.Process.Env, v)
			}
		}
		return nil
	}
}

// withCommand follows Kubernetes: a command replaces the image's entrypoint and
// drops the image's arguments.
func withCommand(command, args []string) oci.SpecOpts {
	return func(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
		if len(command) > 0 {
			s.Process.Args = append(append([]string{}, command...), args...)
		}
		if len(s.Process.Args) == 0 {
			return errors.New("no command specified")
		}
		return nil
	}
}

func (r *Runtime) withNamespaces(s sandboxRecord, c runtime.ContainerConfig) oci.SpecOpts {
	return func(ctx context.Context, _ oci.Client, _ *containers.Container, spec *oci.Spec) error {
		list := r.sandboxNamespaces(s)
		switch {
		case c.ProcessesOf != "":
			pid, err := r.pidOf(ctx, c.ProcessesOf)
			if err != nil {
				return err
			}
			list = append(list, specs.LinuxNamespace{Type: specs.PIDNamespace, Path: fmt.Sprintf("/proc/%d/ns/pid", pid)})
		case s.SharePID:
			list = append(list, specs.LinuxNamespace{Type: specs.PIDNamespace, Path: s.Reaper.path()})
		case !c.HostPID:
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

// sandboxNamespaces are those of the sandbox, and a mount namespace of one's own.
func (r *Runtime) sandboxNamespaces(s sandboxRecord) []specs.LinuxNamespace {
	own := map[string]specs.LinuxNamespaceType{
		"net": specs.NetworkNamespace, "ipc": specs.IPCNamespace, "uts": specs.UTSNamespace, "user": specs.UserNamespace,
	}
	list := []specs.LinuxNamespace{{Type: specs.MountNamespace}}
	for _, kind := range s.kinds() {
		list = append(list, specs.LinuxNamespace{Type: own[kind], Path: r.nsPath(s.PodUID, kind)})
	}
	return list
}

// pidOf is the first process of a running container.
func (r *Runtime) pidOf(ctx context.Context, id string) (uint32, error) {
	task, _, err := r.within(ctx, id)
	if err != nil {
		return 0, fmt.Errorf("find the processes of container %s: %w", id, err)
	}
	return task.Pid(), nil
}

// userOpts overrides the image's user; a uid alone takes its group from the
// image's /etc/passwd, a gid alone leaves the image's user what it is.
func userOpts(u *runtime.User) []oci.SpecOpts {
	if u == nil {
		return nil
	}
	var opts []oci.SpecOpts
	switch {
	case u.UID != nil && u.GID != nil:
		opts = append(opts, oci.WithUIDGID(uint32(*u.UID), uint32(*u.GID)))
	case u.UID != nil:
		opts = append(opts, oci.WithUserID(uint32(*u.UID)))
	case u.GID != nil:
		opts = append(opts, withGroup(uint32(*u.GID)))
	}
	if u.UID != nil {
		opts = append(opts, withGroupsOfUID(uint32(*u.UID)))
	}
	if u.OnlyExtraGroups {
		opts = append(opts, withoutImageGroups)
	}
	for _, g := range u.ExtraGroups {
		opts = append(opts, withExtraGroup(uint32(g)))
	}
	return opts
}

// withGroupsOfUID forgets the groups of the image's own user.
func withGroupsOfUID(uid uint32) oci.SpecOpts {
	return func(ctx context.Context, c oci.Client, ctr *containers.Container, s *oci.Spec) error {
		s.Process.User.AdditionalGids = nil
		return oci.WithAdditionalGIDs(strconv.FormatUint(uint64(uid), 10))(ctx, c, ctr, s)
	}
}

// withGroup gives the image's user, which the specification holds by now, another
// group.
func withGroup(gid uint32) oci.SpecOpts {
	return func(ctx context.Context, c oci.Client, ctr *containers.Container, s *oci.Spec) error {
		uid := s.Process.User.UID
		if err := oci.WithUIDGID(uid, gid)(ctx, c, ctr, s); err != nil {
			return err
		}
		return withGroupsOfUID(uid)(ctx, c, ctr, s)
	}
}

// withoutImageGroups leaves the user's own group.
func withoutImageGroups(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
	s.Process.User.AdditionalGids = []uint32{s.Process.User.GID}
	return nil
}

func withExtraGroup(gid uint32) oci.SpecOpts {
	return func(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
		s.Process.User.AdditionalGids = append(s.Process.User.AdditionalGids, gid)
		return nil
	}
}

func privilegeOpts(c runtime.ContainerConfig, allCaps []string) []oci.SpecOpts {
	if c.Privileged {
		return []oci.SpecOpts{
			oci.WithCapabilities(allCaps), oci.WithMaskedPaths(nil), oci.WithReadonlyPaths(nil),
			oci.WithWriteableSysfs, oci.WithWriteableCgroupfs, oci.WithApparmorProfile(""),
			oci.WithSeccompUnconfined, oci.WithNewPrivileges, oci.WithHostDevices, oci.WithAllDevicesAllowed,
		}
	}
	opts := []oci.SpecOpts{oci.WithDefaultUnixDevices, capabilityOpts(c.AddCaps, c.DropCaps, allCaps)}
	if !c.NoNewPrivs {
		opts = append(opts, oci.WithNewPrivileges)
	}
	if c.WholeProc {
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
