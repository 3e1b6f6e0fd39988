//go:build root

package nodebackup_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/volume/snapshot"
	"github.com/musterhq/muster/internal/linux/cgroup"
	"github.com/musterhq/muster/internal/restic/remote"
	"github.com/musterhq/muster/internal/restic/restictest"
	"github.com/musterhq/muster/internal/testing/poll"
)

// counterScript writes a counter into the start of a file, and then at an offset in units of its 9 bytes.
const counterScript = `i=100000000; while :; do i=$((i+1)); for at in 0 "$2"; do
	printf $i | dd of="$1" bs=9 seek=$at conv=notrunc status=none; done; done`

func run(t testing.TB, command ...string) {
	t.Helper()
	if output, err := exec.Command(command[0], command[1:]...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %v: %s", command, err, output)
	}
}

// counterNode has an ext4 disk of which one file takes 70 %. A process in a cgroup keeps two counters in that file.
type counterNode struct {
	*busyNode
	volumes []remote.Volume
	// second is the position of the second counter.
	second int64
}

func newCounterNode(t testing.TB, size int64) *counterNode {
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	run(t, "truncate", "-s", fmt.Sprint(size*10/7), image)
	run(t, "mkfs.ext4", "-q", image)
	run(t, "mount", "-o", "loop", image, dir)
	t.Cleanup(func() { run(t, "umount", "--lazy", dir) }) // The node may still be deleting its copy.
	name := "/nodebackup-" + rand.Text()
	n := &counterNode{second: size/9 - 1}
	n.busyNode = newBusyNode(t, filepath.Join(dir, "volumes"), func(c *snapshot.Config) {
		c.Freezer = func(context.Context, string) (cgroup.Freezer, error) { return cgroup.FreezerOf(name) }
	})
	n.volumes = []remote.Volume{n.volume(t, "a", size, restictest.NewMemory())}

	hierarchies, err := cgroup.Hierarchies()
	check(t, err)
	script := counterScript
	for _, h := range hierarchies {
		if h.Unified || h.Has("freezer") {
			check(t, os.Mkdir(filepath.Join(h.Path, name), 0o755))
			script = "echo $$ >" + filepath.Join(h.Path, name, "cgroup.procs") + "; " + script
		}
	}
	pod := exec.Command("sh", "-c", script, "pod", filepath.Join(n.local.Path("a"), "large"), fmt.Sprint(n.second))
	check(t, pod.Start())
	t.Cleanup(func() {
		check(t, cgroup.Kill(name))
		_ = pod.Wait()
		check(t, cgroup.Remove(name))
	})
	poll.True(t, "the pod writes", func() bool { return counterAt(t, n.local.Path("a"), n.second) > 0 })
	return n
}

// counterAt returns 0 if there is no counter.
func counterAt(t testing.TB, dir string, position int64) int {
	f, err := os.Open(filepath.Join(dir, "large"))
	check(t, err)
	defer f.Close()
	text := make([]byte, 9)
	_, err = f.ReadAt(text, 9*position)
	check(t, err)
	counter, _ := strconv.Atoi(string(text))
	return counter
}

func (n *counterNode) backUpAndCheck(t testing.TB) {
	before := counterAt(t, n.local.Path("a"), n.second)
	restored := n.backUp(t, n.volumes)[0]
	first, second := counterAt(t, restored, 0), counterAt(t, restored, n.second)
	if second < before || first < second || first > second+1 {
		t.Errorf("the restored counters are %d and %d, and were %d before the backup", first, second, before)
	}
	check(t, os.RemoveAll(restored))
}

func TestVolumeLargerThanTheFreeSpace(t *testing.T) {
	n := newCounterNode(t, 140<<20)
	for range 3 {
		n.backUpAndCheck(t)
	}
}

func BenchmarkThinPause(b *testing.B) {
	n := newCounterNode(b, 1<<30)
	var longest time.Duration
	for b.Loop() {
		n.backUpAndCheck(b)
		longest = max(longest, n.trees[0].Pause)
	}
	b.ReportMetric(float64(longest.Milliseconds()), "longest-pause-ms")
}
