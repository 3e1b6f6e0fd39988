package containerd

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/pkg/oci"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

// limitRows maps the names of ulimits to their rows in /proc/PID/limits.
var limitRows = map[string]string{
	"as": "address space", "core": "core file size", "cpu": "cpu time", "data": "data size", "fsize": "file size",
	"locks": "file locks", "memlock": "locked memory", "msgqueue": "msgqueue size", "nice": "nice priority",
	"nofile": "open files", "nproc": "processes", "rss": "resident set", "rtprio": "realtime priority",
	"rttime": "realtime timeout", "sigpending": "pending signals", "stack": "stack size",
}

// readHardLimits reads /proc/PID/limits.
func readHardLimits(path string) (map[string]uint64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	limits := map[string]uint64{}
	for name, row := range limitRows {
		_, values, found := strings.Cut(string(text), "Max "+row)
		var soft, hard string
		if _, err := fmt.Sscan(values, &soft, &hard); found && err != nil {
			return nil, fmt.Errorf("read the limit %s in %s: %w", name, path, err)
		}
		if limits[name], err = strconv.ParseUint(hard, 10, 64); err != nil { // The value is "unlimited".
			limits[name] = unix.RLIM_INFINITY
		}
	}
	return limits, nil
}

// withUlimits sets the limits that exec and probes copy. Those without a value are containerd's, except for open files.
func withUlimits(ulimits map[string]dockercompat.Ulimit, d daemon) oci.SpecOpts {
	return func(_ context.Context, _ oci.Client, _ *containers.Container, s *oci.Spec) error {
		s.Process.Rlimits = nil
		if _, ok := ulimits["nofile"]; !ok {
			files := min(dockercompat.OpenFiles, d.hardLimits["nofile"])
			s.Process.Rlimits = []specs.POSIXRlimit{{Type: "RLIMIT_NOFILE", Soft: files, Hard: files}}
		}
		for _, name := range slices.Sorted(maps.Keys(ulimits)) {
			limit, err := d.rlimit(name, ulimits[name])
			if err != nil {
				return err
			}
			s.Process.Rlimits = append(s.Process.Rlimits, limit)
		}
		return nil
	}
}

// rlimit resolves Unlimited, and rejects a number that runc could not set.
func (d daemon) rlimit(name string, want dockercompat.Ulimit) (specs.POSIXRlimit, error) {
	ceiling, cause := d.ceiling(name)
	if asked := max(want.Soft, want.Hard); asked > 0 && uint64(asked) > ceiling {
		return specs.POSIXRlimit{}, fmt.Errorf("the ulimit %s of %d exceeds this node's maximum of %d: use a lower value or -1, or raise %s",
			name, asked, ceiling, cause)
	}
	if name == "nofile" {
		ceiling = min(ceiling, uint64(max(dockercompat.OpenFiles, want.Soft)))
	}
	resolve := func(value int64) uint64 {
		if value == dockercompat.Unlimited {
			return ceiling
		}
		return uint64(value)
	}
	return specs.POSIXRlimit{Type: "RLIMIT_" + strings.ToUpper(name), Soft: resolve(want.Soft), Hard: resolve(want.Hard)}, nil
}

// ceiling returns the highest hard limit that the daemon can grant, and the setting that determines it.
func (d daemon) ceiling(name string) (limit uint64, cause string) {
	if !d.overridesLimits() {
		return d.hardLimits[name], "containerd's own limit (it lacks CAP_SYS_RESOURCE)"
	}
	if name != "nofile" {
		return unix.RLIM_INFINITY, ""
	}
	text, _ := os.ReadFile("/proc/sys/fs/nr_open") // Without the file, the daemon's limit is known to work.
	limit, _ = strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64)
	return max(limit, d.hardLimits[name]), "the sysctl fs.nr_open"
}
