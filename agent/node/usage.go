package node

import (
	"bufio"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/cgroupstats"
)

// clockTick is the unit of /proc/stat. USER_HZ is 100 on every architecture; see proc(5).
const clockTick = 10 * time.Millisecond

// Usage returns the host's resource usage and its boot time.
func Usage() (used runtime.Usage, started time.Time, err error) {
	f, err := os.Open("/proc/stat")
	if err != nil {
		return used, started, err
	}
	defer f.Close()
	for sc := bufio.NewScanner(f); sc.Scan(); {
		fields := strings.Fields(sc.Text())
		switch {
		case len(fields) > 8 && fields[0] == "cpu":
			// user, nice, system, idle, iowait, irq, softirq, steal; guests are in user and nice
			used.UserCPU, used.SystemCPU = spent(fields[1], fields[2]), spent(fields[3], fields[6], fields[7])
			used.CPU = used.UserCPU + used.SystemCPU + spent(fields[8])
		case len(fields) == 2 && fields[0] == "btime":
			seconds, err := strconv.ParseInt(fields[1], 10, 64)
			if err != nil {
				return used, started, fmt.Errorf("parse boot time: %w", err)
			}
			started = time.Unix(seconds, 0)
		}
	}
	sizes, err := meminfos("MemTotal", "MemFree", "Inactive(file)", "AnonPages", "Cached", "Mapped", "SwapTotal", "SwapFree")
	if err != nil {
		return used, started, err
	}
	used.Memory = sizes["MemTotal"] - sizes["MemFree"]
	used.WorkingSet = used.Memory - sizes["Inactive(file)"]
	used.Anonymous, used.Cache, used.Mapped, used.Swap = sizes["AnonPages"], sizes["Cached"], sizes["Mapped"], sizes["SwapTotal"]-sizes["SwapFree"]
	used.CPUPressure = cgroupstats.Pressure("/proc/pressure/cpu")
	used.MemoryPressure = cgroupstats.Pressure("/proc/pressure/memory")
	used.DiskPressure = cgroupstats.Pressure("/proc/pressure/io")
	for name, into := range map[string]*uint64{"pgfault": &used.PageFaults, "pgmajfault": &used.MajorPageFaults} {
		if n, err := numberIn("/proc/vmstat", name); err == nil { // Not every kernel reports these.
			*into = uint64(n)
		}
	}
	return used, started, nil
}

// spent adds up ticks.
func spent(ticks ...string) time.Duration {
	var all int64
	for _, text := range ticks {
		n, err := strconv.ParseInt(text, 10, 64)
		if err == nil {
			all += n
		}
	}
	return time.Duration(all) * clockTick
}
