//go:build long

// Package podstart_test compares the start time and the memory of pods with containerd alone and with Docker.
package podstart_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/musterhq/muster/agent/runtime/cgroupstats"
	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/framework/harness"
)

func TestMain(m *testing.M) { harness.Main(m) }

var withSeccomp = flag.Bool("seccomp", true, "give containerd's containers the default seccomp profile, which pods have too")

const image = "docker.io/jwilder/whoami:latest"

// starter runs containers of the image. Both methods return when they have finished with all n containers.
type starter interface {
	start(b *testing.B, n int)
	remove(b *testing.B, n int)
}

// BenchmarkPodStart measures the time from applying pods until a watch reports them all as Running. In turn, the
// node's containerd starts as many containers without Muster. The results are medians. (make bench-podstart)
func BenchmarkPodStart(b *testing.B) {
	c := harness.NewCluster(b, 1, 1)
	harness.Must(b, c.LoadImages(b.Context()))
	pods, containers := newPods(b, c), newContainers(b, c)
	for _, s := range []starter{pods, containers} { // Pull and unpack the image.
		s.start(b, 1)
		s.remove(b, 1)
	}
	var rows []report.Row
	for _, size := range []struct {
		n, repeats int
		settle     time.Duration
	}{{1, 10, 200 * time.Millisecond}, {110, 1, 2 * time.Second}} {
		b.Run(fmt.Sprint(size.n), func(b *testing.B) {
			var muster, alone samples
			for b.Loop() {
				for range size.repeats {
					alone.measure(b, containers, size.n, size.settle)
					muster.measure(b, pods, size.n, size.settle)
				}
			}
			rows = append(rows,
				report.New(fmt.Sprintf("start/%d/time", size.n), report.Quantile(muster.wall, 0.5), "ms", report.Quantile(alone.wall, 0.5)),
				report.New(fmt.Sprintf("start/%d/cpu", size.n), report.Quantile(muster.cpu, 0.5), "ms", report.Quantile(alone.cpu, 0.5)))
		})
	}
	harness.Must(b, report.Write(os.Stdout, filepath.Join(harness.Root(), "build", "bench"), "podstart", rows))
}

type samples struct{ wall, cpu []time.Duration }

// measure first waits for settle, because containerd and the kernel finish a removal in the background.
func (s *samples) measure(b *testing.B, with starter, n int, settle time.Duration) {
	time.Sleep(settle)
	used, begin := cpuTime(b), time.Now()
	with.start(b, n)
	s.wall = append(s.wall, time.Since(begin))
	s.cpu = append(s.cpu, cpuTime(b)-used)
	with.remove(b, n)
}

// cpuTime returns the CPU time of all processes in the benchmark's cgroup namespace.
func cpuTime(b *testing.B) time.Duration {
	usage, err := cgroupstats.Usage("/")
	harness.Must(b, err)
	return usage.CPU
}

// concurrently calls do with n names.
func concurrently(b *testing.B, n int, do func(name string) error) {
	b.Helper()
	var group errgroup.Group
	for i := range n {
		group.Go(func() error { return do(fmt.Sprint("whoami-", i)) })
	}
	harness.Must(b, group.Wait())
}
