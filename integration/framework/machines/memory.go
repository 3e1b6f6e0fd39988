package machines

import (
	"fmt"
	"os"
	"testing"
)

// Charged is a line of a script that makes the script count toward the machine's memory limit.
const Charged = "(cd /sys/fs/cgroup; [ -e memory.max ] || cd memory; mkdir -p scripts; echo $$ >scripts/cgroup.procs)\n"

// LimitMemory limits the memory of the machine's processes, kernel objects and page cache. Pages of files that the
// host has already cached do not count.
func (m *Machine) LimitMemory(t testing.TB, bytes int64) {
	t.Helper()
	root := fmt.Sprintf("/proc/%d/root/sys/fs/cgroup/", m.pid.Load())
	file := root + "memory.max"
	if _, err := os.Stat(file); err != nil {
		file = root + "memory/memory.limit_in_bytes"
	}
	if err := os.WriteFile(file, fmt.Append(nil, bytes), 0o644); err != nil {
		t.Fatal(err)
	}
}
