package budget

import "golang.org/x/sys/unix"

// machineMemory returns the size of the RAM in bytes, or 0 if it is unknown.
func machineMemory() int64 {
	var info unix.Sysinfo_t
	if unix.Sysinfo(&info) != nil {
		return 0
	}
	return int64(info.Totalram) * int64(info.Unit)
}
