// Package node registers this host as a Node, and keeps the Node's status and Lease up to date.
package node

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/containerd/v2/pkg/apparmor"
	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/host/hugepages"
)

// capacity of the machine, or of the cgroup that the agent is confined to.
func capacity(dataDir string, pods int) (corev1.ResourceList, error) {
	memory, err := meminfo("MemTotal")
	if err != nil {
		return nil, err
	}
	for _, file := range []string{"/sys/fs/cgroup/memory.max", "/sys/fs/cgroup/memory/memory.limit_in_bytes"} {
		if limit, ok := readNumber(file); ok && limit > 0 {
			memory = min(memory, limit)
		}
	}
	var fs unix.Statfs_t
	if err := unix.Statfs(dataDir, &fs); err != nil {
		return nil, fmt.Errorf("measure %s: %w", dataDir, err)
	}
	list := corev1.ResourceList{
		corev1.ResourceCPU:              *resource.NewMilliQuantity(cpus(), resource.DecimalSI),
		corev1.ResourceMemory:           *resource.NewQuantity(memory, resource.BinarySI),
		corev1.ResourceEphemeralStorage: *resource.NewQuantity(int64(fs.Blocks)*fs.Bsize, resource.BinarySI),
		corev1.ResourcePods:             *resource.NewQuantity(int64(pods), resource.DecimalSI),
	}
	for size, amount := range hugepages.Reserved() {
		list[hugepages.Resource(size)] = *resource.NewQuantity(amount, resource.BinarySI)
	}
	return list, nil
}

// cpus returns the CPU capacity in millicores.
func cpus() int64 {
	all := int64(runtime.NumCPU()) * 1000
	if b, err := os.ReadFile("/sys/fs/cgroup/cpu.max"); err == nil {
		f := strings.Fields(string(b))
		if len(f) == 2 {
			quota, errQ := strconv.ParseInt(f[0], 10, 64)
			period, errP := strconv.ParseInt(f[1], 10, 64)
			if errQ == nil && errP == nil && period > 0 {
				return min(all, quota*1000/period)
			}
		}
		return all
	}
	quota, okQ := readNumber("/sys/fs/cgroup/cpu/cpu.cfs_quota_us")
	period, okP := readNumber("/sys/fs/cgroup/cpu/cpu.cfs_period_us")
	if okQ && okP && quota > 0 && period > 0 {
		return min(all, quota*1000/period)
	}
	return all
}

func readNumber(file string) (int64, bool) {
	b, err := os.ReadFile(file)
	if err != nil {
		return 0, false
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(b)), 10, 64)
	return n, err == nil
}

// meminfo reads a line of /proc/meminfo, in bytes.
func meminfo(key string) (int64, error) {
	kib, err := numberIn("/proc/meminfo", key+":")
	if err != nil {
		return 0, fmt.Errorf("measure memory: %w", err)
	}
	return kib << 10, nil
}

// meminfos reads lines of /proc/meminfo, in bytes. Those that the kernel does not have are 0.
func meminfos(keys ...string) (map[string]int64, error) {
	content, err := os.ReadFile("/proc/meminfo")
	if err != nil {
		return nil, fmt.Errorf("measure memory: %w", err)
	}
	out := map[string]int64{}
	for line := range strings.Lines(string(content)) {
		key, value, _ := strings.Cut(line, ":")
		if !slices.Contains(keys, key) {
			continue
		}
		kib, err := strconv.ParseInt(strings.TrimSuffix(strings.TrimSpace(value), " kB"), 10, 64)
		if err != nil {
			return nil, fmt.Errorf("measure memory: %s: %w", key, err)
		}
		out[key] = kib << 10
	}
	return out, nil
}

// numberIn reads a value from a file of "name value" lines.
func numberIn(file, name string) (int64, error) {
	f, err := os.Open(file)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	for sc := bufio.NewScanner(f); sc.Scan(); {
		if fields := strings.Fields(sc.Text()); len(fields) > 1 && fields[0] == name {
			return strconv.ParseInt(fields[1], 10, 64)
		}
	}
	return 0, fmt.Errorf("%s has no %s", file, strings.TrimSuffix(name, ":"))
}

// BootID identifies this boot of the machine.
func BootID() string { return firstLine("/proc/sys/kernel/random/boot_id") }

// machineID identifies the OS installation, and systemUUID the hardware.
func machineID() string  { return firstLine("/etc/machine-id") }
func systemUUID() string { return firstLine("/sys/class/dmi/id/product_uuid") }

// SELinux reports whether SELinux is enabled on the host.
func SELinux() bool {
	_, err := os.Stat("/sys/fs/selinux/enforce")
	return err == nil
}

// AppArmor reports whether containerd can enforce AppArmor profiles on the host.
func AppArmor() bool { return apparmor.HostSupports() }

func firstLine(file string) string {
	b, err := os.ReadFile(file)
	if err != nil {
		return ""
	}
	line, _, _ := strings.Cut(string(b), "\n")
	return strings.TrimSpace(line)
}

func osImage() string {
	b, err := os.ReadFile("/etc/os-release")
	if err != nil {
		return "Linux"
	}
	for line := range strings.Lines(string(b)) {
		if v, ok := strings.CutPrefix(line, "PRETTY_NAME="); ok {
			return strings.Trim(strings.TrimSpace(v), `"`)
		}
	}
	return "Linux"
}

func kernelVersion() string {
	var u unix.Utsname
	if err := unix.Uname(&u); err != nil {
		return ""
	}
	return unix.ByteSliceToString(u.Release[:])
}

// Pressure has the Node's pressure conditions. Package pressure computes them.
type Pressure struct {
	Memory, Disk, PIDs bool
	// FullDisk names the full filesystem and gives the remedy.
	FullDisk string
	// DiskThreshold is the threshold that causes the disk pressure, such as "10%" or "5% of the inodes".
	DiskThreshold string
}

// Memory returns the available and total memory in bytes, by the kernel's estimate. If the agent runs in a
// container with a memory limit, that limit applies.
func Memory() (available, all int64, err error) {
	if available, err = meminfo("MemAvailable"); err != nil {
		return 0, 0, err
	}
	if all, err = meminfo("MemTotal"); err != nil {
		return 0, 0, err
	}
	return withinLimit("/sys/fs/cgroup", available, all)
}

// withinLimit lowers the machine's available and total memory to those of the cgroup at root.
func withinLimit(root string, available, all int64) (int64, int64, error) {
	for _, c := range []struct{ dir, limit, used, prefix string }{
		{root, "memory.max", "memory.current", ""},
		{root + "/memory", "memory.limit_in_bytes", "memory.usage_in_bytes", "total_"},
	} {
		limit, limited := readNumber(filepath.Join(c.dir, c.limit))
		used, known := readNumber(filepath.Join(c.dir, c.used))
		if !limited || !known || limit >= all {
			continue
		}
		// The page cache counts as available, as it does in MemAvailable.
		for _, list := range []string{"inactive_file", "active_file"} {
			cache, err := numberIn(filepath.Join(c.dir, "memory.stat"), c.prefix+list)
			if err != nil {
				return 0, 0, fmt.Errorf("measure memory: %w", err)
			}
			used -= min(used, cache)
		}
		return min(available, limit-used), limit, nil
	}
	return available, all, nil
}

// Processes returns the number of available and total PIDs. ok is false if the kernel does not report them.
func Processes() (available, all int64, ok bool) {
	all, ok = readNumber("/proc/sys/kernel/pid_max")
	if threads, limited := readNumber("/proc/sys/kernel/threads-max"); limited {
		all = min(all, threads)
	}
	// sysinfo(2) has the same count, but it wraps at 65,536.
	var load float64
	var running, used int64
	if _, err := fmt.Sscanf(firstLine("/proc/loadavg"), "%f %f %f %d/%d", &load, &load, &load, &running, &used); !ok || err != nil {
		return 0, 0, false
	}
	return all - used, all, true
}
