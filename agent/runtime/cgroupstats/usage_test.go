package cgroupstats_test

import (
	"errors"
	"io/fs"
	"os"
	"reflect"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/cgroupstats"
)

func reader(t *testing.T, unified bool, files map[string]string) *cgroupstats.Reader {
	tree, root := fstest.MapFS{}, t.TempDir()
	for name, content := range files {
		tree[name] = &fstest.MapFile{Data: []byte(content)}
	}
	if err := os.CopyFS(root, tree); err != nil {
		t.Fatal(err)
	}
	return &cgroupstats.Reader{Root: root, Unified: unified}
}

func TestBothVersions(t *testing.T) {
	want := runtime.Usage{CPU: 3 * time.Second, Memory: 1000, WorkingSet: 900, Processes: 4,
		UserCPU: 2 * time.Second, SystemCPU: time.Second, Periods: 10, Throttled: 5, ThrottledTime: time.Millisecond,
		Anonymous: 600, Cache: 300, Mapped: 50, Swap: 70, PageFaults: 8, MajorPageFaults: 9, Kills: 2}
	v1 := reader(t, false, map[string]string{
		"cpuacct/a/cpuacct.usage": "3000000000\n", "cpuacct/a/cpuacct.stat": "user 200\nsystem 100\n",
		"cpu/a/cpu.stat":                 "nr_periods 10\nnr_throttled 5\nthrottled_time 1000000\n",
		"memory/a/memory.usage_in_bytes": "1000\n", "memory/a/memory.memsw.usage_in_bytes": "1070\n", "pids/a/pids.current": "4\n",
		"memory/a/memory.oom_control": "oom_kill_disable 1\nunder_oom 0\noom_kill 2\n",
		"memory/a/memory.stat": "rss 1\ninactive_file 1\ntotal_cache 300\ntotal_rss_huge 1\ntotal_rss 600\ntotal_mapped_file 50\n" +
			"total_pgfault 8\ntotal_pgmajfault 9\ntotal_inactive_file 100\n",
	})
	if got, err := v1.Usage("/a"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("v1: %+v, %v, want %+v", got, err, want)
	}
	v2 := reader(t, true, map[string]string{
		"a/cpu.stat":       "usage_usec 3000000\nuser_usec 2000000\nsystem_usec 1000000\nnr_periods 10\nnr_throttled 5\nthrottled_usec 1000\n",
		"a/memory.current": "1000\n", "a/memory.swap.current": "70\n", "a/pids.current": "4\n", "a/memory.events": "oom 7\noom_kill 2\n",
		"a/memory.stat": strings.Repeat("other 1\n", 2000) + "anon 600\nfile_mapped 50\nfile 300\ninactive_file 100\npgfault 8\npgmajfault 9\n",
		"a/io.stat":     "999:1 \n999:2 rbytes=1 wbytes=2 rios=3 wios=4 dbytes=5\n999:3 999:4 rbytes=6\n",
		"a/io.pressure": "some avg10=0.00 avg60=0.00 avg300=0.00 total=12\n",
		"b/cpu.stat":    "usage_usec 1\n",
	})
	want.Disks = []runtime.DiskUse{{Device: "999:2", BytesRead: 1, BytesWritten: 2, Reads: 3, Writes: 4}, {Device: "999:4", BytesRead: 6}}
	want.DiskPressure.Some.Total = 12 * time.Microsecond
	if got, err := v2.Usage("/a"); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("v2: %+v, %v, want %+v", got, err, want)
	}
	if got, err := v2.Usage("/b"); err != nil || !reflect.DeepEqual(got, runtime.Usage{CPU: time.Microsecond}) {
		t.Errorf("without controllers: %+v, %v", got, err)
	}
	for _, r := range []*cgroupstats.Reader{v1, v2} {
		if _, err := r.Usage("/removed"); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("a removed cgroup: %v", err)
		}
	}
}
