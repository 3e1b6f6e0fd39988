package crashloop

import (
	"os"
	"strconv"
	"strings"
)

// machine is an observation of the kernel. A process cannot record its own OOM kill, so the next process
// compares the counts.
type machine struct {
	BootID string `json:"bootID"`
	// OOMKills counts the kills since the boot, including those for a cgroup's limit. The cgroup's own counter
	// would not do, because systemd creates the cgroup again at each restart.
	OOMKills uint64 `json:"oomKills"`
}

// observeMachine returns the zero value if the kernel's files cannot be read.
func observeMachine() machine {
	bootID, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	stats, _ := os.ReadFile("/proc/vmstat")
	_, rest, _ := strings.Cut(string(stats), "\noom_kill ")
	value, _, _ := strings.Cut(rest, "\n")
	kills, err := strconv.ParseUint(value, 10, 64)
	if err != nil {
		return machine{}
	}
	return machine{BootID: strings.TrimSpace(string(bootID)), OOMKills: kills}
}

// killedSince reports whether the kernel has killed a process since an earlier observation.
func (m machine) killedSince(earlier machine) bool {
	return earlier.BootID != "" && m.BootID == earlier.BootID && m.OOMKills > earlier.OOMKills
}
