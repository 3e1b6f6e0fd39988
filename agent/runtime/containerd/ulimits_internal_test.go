package containerd

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestRlimit(t *testing.T) {
	hard := map[string]uint64{"memlock": 8 << 20, "nofile": 1 << 30}
	limited, root := daemon{hardLimits: hard}, daemon{hardLimits: hard, capabilities: []string{"CAP_SYS_RESOURCE"}}
	for _, c := range []struct {
		d          daemon
		name       string
		soft, hard int64
		want       string
	}{
		{root, "memlock", -1, -1, fmt.Sprint("RLIMIT_MEMLOCK ", uint64(unix.RLIM_INFINITY), " ", uint64(unix.RLIM_INFINITY))},
		{limited, "memlock", -1, -1, "RLIMIT_MEMLOCK 8388608 8388608"},
		{limited, "memlock", 1 << 30, -1, "exceeds this node's maximum of 8388608"},
		{root, "nofile", -1, -1, "RLIMIT_NOFILE 1048576 1048576"},
		{root, "nofile", 2 << 20, -1, "RLIMIT_NOFILE 2097152 2097152"},
		{root, "nofile", 100, 200, "RLIMIT_NOFILE 100 200"},
		{root, "nofile", 100, 1 << 40, "fs.nr_open"},
	} {
		l, err := c.d.rlimit(c.name, dockercompat.Ulimit{Soft: c.soft, Hard: c.hard})
		if got := fmt.Sprintln(l.Type, l.Soft, l.Hard, err); !strings.Contains(got, c.want) {
			t.Errorf("%s %d:%d: got %s, want %s", c.name, c.soft, c.hard, got, c.want)
		}
	}
}

func TestReadHardLimits(t *testing.T) {
	var files unix.Rlimit
	limits, err := readHardLimits("/proc/self/limits")
	if err != nil || unix.Getrlimit(unix.RLIMIT_NOFILE, &files) != nil || limits["nofile"] != files.Max || len(limits) != len(limitRows) {
		t.Errorf("got %v, %v, want nofile %d", limits, err, files.Max)
	}
}
