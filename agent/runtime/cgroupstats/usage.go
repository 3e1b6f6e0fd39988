// Package cgroupstats reads the resource usage of cgroups, for cgroup v1 and v2.
package cgroupstats

import (
	"bytes"
	"fmt"
	"os"
	"path"
	"strconv"
	"time"

	"github.com/containerd/cgroups/v3"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/agent/runtime"
)

// clockTick is the unit of cpuacct.stat. USER_HZ is 100 on every architecture; see proc(5).
const clockTick = 10 * time.Millisecond

// Reader reads cgroups into a reused buffer. It is not safe for concurrent use.
type Reader struct {
	// Root is where cgroups are mounted.
	Root string
	// Unified is true for cgroup v2.
	Unified bool

	buf     []byte
	devices map[string]string // names by MAJOR:MINOR
}

// NewReader returns a Reader for the host's cgroups.
func NewReader() *Reader {
	return &Reader{Root: "/sys/fs/cgroup", Unified: cgroups.Mode() == cgroups.Unified}
}

// Usage returns the resource usage of one of the host's cgroups.
func Usage(cgroup string) (runtime.Usage, error) { return NewReader().Usage(cgroup) }

// Usage returns everything that the kernel reports about a cgroup.
func (r *Reader) Usage(cgroup string) (runtime.Usage, error) {
	u, err := r.Basic(cgroup)
	if err != nil {
		return u, err
	}
	u.Processes = int64(number(r.file("pids", cgroup, "pids.current")))
	if r.Unified {
		dir := r.dir("", cgroup)
		u.Swap = int64(number(r.file("", cgroup, "memory.swap.current")))
		u.CPUPressure, u.MemoryPressure, u.DiskPressure = Pressure(dir+"cpu.pressure"), Pressure(dir+"memory.pressure"), Pressure(dir+"io.pressure")
		return u, nil
	}
	ticks := r.file("cpuacct", cgroup, "cpuacct.stat")
	u.UserCPU, u.SystemCPU = time.Duration(keyed(ticks, "user"))*clockTick, time.Duration(keyed(ticks, "system"))*clockTick
	u.Swap = max(0, int64(number(r.file("memory", cgroup, "memory.memsw.usage_in_bytes")))-u.Memory)
	return u, nil
}

// Basic is Usage without Processes, Swap and PSI, and on cgroup v1 without UserCPU and SystemCPU. It reads five
// files. It returns an error if the cgroup does not exist; the values of a disabled controller are zero.
func (r *Reader) Basic(cgroup string) (runtime.Usage, error) {
	if r.Unified {
		return r.version2(cgroup)
	}
	return r.version1(cgroup)
}

func (r *Reader) version1(cgroup string) (u runtime.Usage, err error) {
	cpu, err := r.read(r.dir("cpuacct", cgroup) + "cpuacct.usage")
	if err != nil {
		return u, err
	}
	u.CPU = time.Duration(number(cpu))
	cpu = r.file("cpu", cgroup, "cpu.stat")
	u.Periods, u.Throttled, u.ThrottledTime = keyed(cpu, "nr_periods"), keyed(cpu, "nr_throttled"), time.Duration(keyed(cpu, "throttled_time"))
	u.Memory = int64(number(r.file("memory", cgroup, "memory.usage_in_bytes")))
	memory := r.file("memory", cgroup, "memory.stat")
	u.WorkingSet = max(0, u.Memory-int64(keyed(memory, "total_inactive_file")))
	u.Anonymous, u.Cache, u.Mapped = int64(keyed(memory, "total_rss")), int64(keyed(memory, "total_cache")), int64(keyed(memory, "total_mapped_file"))
	u.PageFaults, u.MajorPageFaults = keyed(memory, "total_pgfault"), keyed(memory, "total_pgmajfault")
	u.Kills = keyed(r.file("memory", cgroup, "memory.oom_control"), "oom_kill")
	return u, nil
}

func (r *Reader) version2(cgroup string) (u runtime.Usage, err error) {
	cpu, err := r.read(r.dir("", cgroup) + "cpu.stat")
	if err != nil {
		return u, err
	}
	u.CPU, u.UserCPU, u.SystemCPU = micros(keyed(cpu, "usage_usec")), micros(keyed(cpu, "user_usec")), micros(keyed(cpu, "system_usec"))
	u.Periods, u.Throttled, u.ThrottledTime = keyed(cpu, "nr_periods"), keyed(cpu, "nr_throttled"), micros(keyed(cpu, "throttled_usec"))
	u.Memory = int64(number(r.file("", cgroup, "memory.current")))
	memory := r.file("", cgroup, "memory.stat")
	u.WorkingSet = max(0, u.Memory-int64(keyed(memory, "inactive_file")))
	u.Anonymous, u.Cache, u.Mapped = int64(keyed(memory, "anon")), int64(keyed(memory, "file")), int64(keyed(memory, "file_mapped"))
	u.PageFaults, u.MajorPageFaults = keyed(memory, "pgfault"), keyed(memory, "pgmajfault")
	u.Kills = keyed(r.file("", cgroup, "memory.events"), "oom_kill")
	u.Disks = r.disks(r.file("", cgroup, "io.stat"))
	return u, nil
}

// disks parses io.stat: MAJOR:MINOR, followed by KEY=VALUE pairs unless the device has had no I/O.
func (r *Reader) disks(stat []byte) (out []runtime.DiskUse) {
	var numbers []byte
	for field := range bytes.FieldsSeq(stat) {
		key, value, isPair := bytes.Cut(field, []byte("="))
		if !isPair {
			numbers = field
			continue
		}
		if numbers != nil {
			out, numbers = append(out, runtime.DiskUse{Device: r.device(numbers)}), nil
		}
		if len(out) == 0 {
			continue
		}
		switch disk := &out[len(out)-1]; string(key) {
		case "rbytes":
			disk.BytesRead = number(value)
		case "wbytes":
			disk.BytesWritten = number(value)
		case "rios":
			disk.Reads = number(value)
		case "wios":
			disk.Writes = number(value)
		}
	}
	return out
}

// device returns a block device's name, or its numbers if it no longer exists.
func (r *Reader) device(numbers []byte) string {
	if name, ok := r.devices[string(numbers)]; ok {
		return name
	}
	name := string(numbers)
	if link, err := os.Readlink("/sys/dev/block/" + name); err == nil {
		name = "/dev/" + path.Base(link)
	}
	if r.devices == nil {
		r.devices = map[string]string{}
	}
	r.devices[string(numbers)] = name
	return name
}

// dir returns a cgroup's directory, with a trailing slash. Only cgroup v1 has one for each controller.
func (r *Reader) dir(controller, cgroup string) string {
	if r.Unified {
		controller = ""
	}
	return r.Root + "/" + controller + "/" + cgroup + "/"
}

// file is read for a file that may be missing, and then returns nothing.
func (r *Reader) file(controller, cgroup, name string) []byte {
	content, _ := r.read(r.dir(controller, cgroup) + name)
	return content
}

// read returns a file's content, which is valid until the next call. It needs half the system calls of
// os.ReadFile.
func (r *Reader) read(name string) ([]byte, error) {
	fd, err := unix.Open(name, unix.O_RDONLY|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("open %s: %w", path.Clean(name), err)
	}
	defer unix.Close(fd)
	for size := 0; ; {
		if size == len(r.buf) {
			r.buf = append(r.buf, make([]byte, max(size, 4096))...)
		}
		n, err := unix.Read(fd, r.buf[size:])
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", path.Clean(name), err)
		}
		size += n
		if n == 0 {
			return r.buf[:size], nil
		}
	}
}

// keyed returns a value from "KEY VALUE" lines; 0 if the key is missing.
func keyed(content []byte, key string) uint64 {
	for line := range bytes.Lines(content) {
		if len(line) > len(key) && line[len(key)] == ' ' && string(line[:len(key)]) == key {
			return number(line[len(key):])
		}
	}
	return 0
}

func number(text []byte) uint64 {
	text = bytes.TrimSpace(text)
	if len(text) == 0 {
		return 0
	}
	n, _ := strconv.ParseUint(string(text), 10, 64) // The kernel writes only numbers here.
	return n
}

func micros(n uint64) time.Duration { return time.Duration(n) * time.Microsecond }
