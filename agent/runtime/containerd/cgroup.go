package containerd

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/cgroups/v3"
	"github.com/containerd/cgroups/v3/cgroup1"
	"github.com/containerd/cgroups/v3/cgroup2"
	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/pkg/oci"
	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/musterhq/muster/agent/runtime"
)

const (
	cgroupRoot  = "/sys/fs/cgroup"
	cpuPeriodUS = 100_000
)

func unified() bool { return cgroups.Mode() == cgroups.Unified }

// hasController reports whether root is a cgroup v2 hierarchy with that controller.
func hasController(root, name string) bool {
	controllers, err := os.ReadFile(filepath.Join(root, "cgroup.controllers"))
	return err == nil && slices.Contains(strings.Fields(string(controllers)), name)
}

// sharedCgroupOptions returns the options of the host's cgroup mount that must be repeated: a mount without a
// cgroup namespace would change them for the whole host.
func sharedCgroupOptions() ([]string, error) {
	on, err := mount.Lookup(cgroupRoot)
	if err != nil {
		return nil, fmt.Errorf("find the mount of %s: %w", cgroupRoot, err)
	}
	return slices.DeleteFunc(strings.Split(on.VFSOptions, ","), func(o string) bool {
		return o != "nsdelegate" && o != "memory_recursiveprot"
	}), nil
}

// linuxResources translates limits; zero means none.
func linuxResources(r runtime.Resources) *specs.LinuxResources {
	out := &specs.LinuxResources{}
	if r.CPUShares > 0 || r.CPUQuotaUS > 0 {
		out.CPU = &specs.LinuxCPU{}
		if r.CPUShares > 0 {
			out.CPU.Shares = &r.CPUShares
		}
		if r.CPUQuotaUS > 0 {
			period := uint64(cpuPeriodUS)
			out.CPU.Quota, out.CPU.Period = &r.CPUQuotaUS, &period
		}
	}
	if r.MemoryBytes > 0 {
		out.Memory = &specs.LinuxMemory{Limit: &r.MemoryBytes}
	}
	return out
}

// containerResources returns a container's limits. As in every CRI runtime, the memory limit includes swap,
// so a container that exceeds it is killed and not swapped out.
func containerResources(pod string, r runtime.Resources) *specs.LinuxResources {
	out := linuxResources(r)
	if out.Memory == nil {
		return out
	}
	file := filepath.Join(cgroupRoot, "memory", pod, "memory.memsw.limit_in_bytes")
	if unified() {
		file = filepath.Join(cgroupRoot, pod, "memory.swap.max")
	}
	if _, err := os.Stat(file); err == nil { // The kernel may lack swap accounting.
		out.Memory.Swap = out.Memory.Limit
	}
	return out
}

func makeCgroup(path string, s runtime.SandboxConfig) error {
	res := linuxResources(s.Resources)
	res.HugepageLimits = ownHugePageLimits(s.HugePages)
	if unified() {
		_, err := cgroup2.NewManager(cgroupRoot, path, cgroup2.ToResources(res))
		return err
	}
	_, err := cgroup1.New(cgroup1.StaticPath(path), res)
	return err
}

func cgroupExists(path string) bool {
	_, err := os.Stat(cgroupDir(path))
	return err == nil
}

// cgroupDir returns a cgroup's directory; with cgroup v1, in the memory hierarchy.
func cgroupDir(path string) string {
	if unified() {
		return filepath.Join(cgroupRoot, path)
	}
	return filepath.Join(cgroupRoot, "memory", path)
}

// oomKilled reports whether the cgroup has had an OOM kill.
func oomKilled(path string) bool {
	name := filepath.Join(cgroupRoot, path, "memory.events")
	if !unified() {
		name = filepath.Join(cgroupRoot, "memory", path, "memory.oom_control")
	}
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	for sc := bufio.NewScanner(f); sc.Scan(); {
		if value, ok := strings.CutPrefix(sc.Text(), "oom_kill "); ok {
			n, err := strconv.Atoi(value)
			return err == nil && n > 0
		}
	}
	return false
}

// withOOMGroup has the kernel kill all processes of a container when it kills one for lack of memory,
// as kubelet does. Otherwise the container would continue without a worker. runc rejects the setting
// on cgroup v1, and without the memory controller, which Raspberry Pi OS disables by default.
func withOOMGroup(root string) oci.SpecOpts {
	return func(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
		if hasController(root, "memory") {
			s.Linux.Resources.Unified = map[string]string{"memory.oom.group": "1"}
		}
		return nil
	}
}
