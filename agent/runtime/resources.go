package runtime

import "time"

// Resources are limits of a cgroup; zero means none.
type Resources struct {
	CPUShares   uint64 `json:"cpuShares,omitempty"`
	CPUQuotaUS  int64  `json:"cpuQuotaUS,omitempty"` // microseconds per 100 ms period
	MemoryBytes int64  `json:"memoryBytes,omitempty"`
}

// Usage is the resource usage of a cgroup.
type Usage struct {
	CPU time.Duration // of all cores together
	// Memory is the current usage in bytes. WorkingSet excludes the inactive page cache.
	Memory, WorkingSet int64
	// Processes is the current number of processes and threads.
	Processes int64
	Details
}

// Details are needed only for monitoring. Sizes are current values in bytes, and counters start when the
// cgroup is created. Values that the kernel does not report are zero.
type Details struct {
	UserCPU, SystemCPU time.Duration
	// Periods counts the elapsed CFS periods, Throttled those in which the quota was exhausted, and
	// ThrottledTime the resulting wait.
	Periods, Throttled uint64
	ThrottledTime      time.Duration
	// Anonymous is the anonymous memory, Cache the page cache, and Mapped the part of Cache that processes
	// have mapped.
	Anonymous, Cache, Mapped, Swap int64
	PageFaults, MajorPageFaults    uint64
	// Kills counts OOM kills.
	Kills uint64
	// Disks has the I/O of each block device. With cgroup v1, Disks and the pressures are empty.
	Disks []DiskUse
	// Pressure stall information (PSI).
	CPUPressure, MemoryPressure, DiskPressure Pressure
}

// DiskUse is the I/O on one block device, such as /dev/sda.
type DiskUse struct {
	Device                                 string
	Reads, Writes, BytesRead, BytesWritten uint64
}

// Pressure is the PSI of one resource: the time in which some, or all, processes were stalled.
type Pressure struct{ Some, All Wait }

// Wait is the total stall time, and its percentage of the last 10, 60 and 300 seconds.
type Wait struct {
	Total                time.Duration
	Avg10, Avg60, Avg300 float64
}
