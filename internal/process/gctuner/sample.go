package gctuner

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"runtime/metrics"
	"strings"
	"time"
)

// sample is the heap at one time, in bytes.
type sample struct {
	at      time.Time
	live    uint64 // as of the last collection
	objects uint64 // live, plus everything allocated since
	free    uint64 // free pages not yet returned to the kernel
	// Totals since the process started: bytes allocated, collections, and their CPU seconds.
	allocated, collections uint64
	collecting             float64
}

// unused is an upper bound on what a collection could release. How much of the recently allocated memory is
// garbage is unknown.
func (s sample) unused() uint64 { return s.free + s.objects - min(s.live, s.objects) }

// allocRate returns the bytes allocated per second since an earlier sample.
func (s sample) allocRate(before sample) float64 {
	return float64(s.allocated-before.allocated) / s.at.Sub(before.at).Seconds()
}

// read takes a sample without stopping anything.
func read() sample {
	values := []metrics.Sample{
		{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"}, {Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/cpu/classes/gc/total:cpu-seconds"},
	}
	metrics.Read(values)
	return sample{
		at: time.Now(), live: values[0].Value.Uint64(), objects: values[1].Value.Uint64(),
		free: values[2].Value.Uint64(), allocated: values[3].Value.Uint64(),
		collections: values[4].Value.Uint64(), collecting: values[5].Value.Float64(),
	}
}

// MachineMemory returns the bytes of memory of the machine, or the lowest limit of the process's cgroup and its
// ancestors, such as a container or a systemd unit with MemoryMax. It returns 0 if that is unknown.
func MachineMemory() uint64 { return machineMemory(os.DirFS("/")) }

func machineMemory(root fs.FS) uint64 {
	scan := func(file, format string) (n uint64) {
		text, _ := fs.ReadFile(root, file)
		_, _ = fmt.Sscanf(string(text), format, &n) // A missing file and "max" leave 0.
		return n
	}
	memory := scan("proc/meminfo", "MemTotal: %d") << 10
	cgroups, _ := fs.ReadFile(root, "proc/self/cgroup")
	for _, hierarchy := range []struct{ controller, mount, file string }{
		{"", "sys/fs/cgroup", "memory.max"}, {"memory", "sys/fs/cgroup/memory", "memory.limit_in_bytes"},
	} {
		_, own, _ := strings.Cut(string(cgroups), ":"+hierarchy.controller+":/")
		own, _, _ = strings.Cut(own, "\n")
		dir := hierarchy.mount
		for name := range strings.SplitSeq("/"+own, "/") {
			dir = path.Join(dir, name)
			if limit := scan(path.Join(dir, hierarchy.file), "%d"); limit > 0 {
				memory = min(memory, limit)
			}
		}
	}
	return memory
}
