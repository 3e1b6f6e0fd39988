//go:build long

package git_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// benchUsage is the CPU time and the anonymous memory of a runner and its worker processes.
type benchUsage struct {
	seconds, mebibytes float64
}

func benchUsageOf(source string) (usage benchUsage) {
	const ticksPerSecond = 100
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, process := range processes {
		command, _ := os.ReadFile(process + "/cmdline")
		if !strings.Contains(string(command), "\x00git\x00serve\x00"+source+"\x00") {
			continue
		}
		// These are the user and system times of the process and of its ended children, as in proc(5).
		usage.seconds += benchSum(process+"/stat", 13, 14, 15, 16) / ticksPerSecond
		pages := benchSum(process+"/statm", 1) - benchSum(process+"/statm", 2)
		usage.mebibytes += max(pages, 0) * float64(os.Getpagesize()) / (1 << 20)
	}
	return usage
}

// benchSum adds fields of a file. It returns 0 for a process that has ended.
func benchSum(file string, indexes ...int) (sum float64) {
	raw, _ := os.ReadFile(file)
	fields := strings.Fields(string(raw))
	for _, i := range indexes {
		if i < len(fields) {
			value, _ := strconv.ParseFloat(fields[i], 64)
			sum += value
		}
	}
	return sum
}
