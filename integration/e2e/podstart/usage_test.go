//go:build long

package podstart_test

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/musterhq/muster/agent/runtime/cgroupstats"
	"github.com/musterhq/muster/integration/bench/report"
	"github.com/musterhq/muster/integration/framework/harness"
)

var (
	musterBinary = flag.String("muster", harness.Muster(), "the binary that BenchmarkPodCost measures")
	baseline     = flag.String("baseline", "", "NAME=PATH of another Muster binary for BenchmarkPodCost")
	count        = flag.Int("containers", 100, "how many containers BenchmarkPodCost starts")
	// A shim returns its free memory every 30 seconds.
	rest = flag.Duration("rest", 35*time.Second, "how long the containers of BenchmarkPodCost run before their memory is measured")
)

// The kinds of processes.
const (
	application = "application"
	shim        = "shim"
	logWriter   = "log-writer"
	daemons     = "daemons"
)

// BenchmarkPodCost measures what each of 100 small containers adds to the memory and the CPU time of all
// processes. The systems run in turn, once each, whatever -benchtime is. (make bench-podstart)
func BenchmarkPodCost(b *testing.B) {
	results := &report.Comparison{Machine: report.Machine()}
	run := func(system string, create func(*testing.B) starter) {
		b.Run(system, func(b *testing.B) {
			if b.N > 1 {
				return
			}
			results.Systems = append(results.Systems, system)
			measureCost(b, create(b), func(name, unit string, total float64) {
				results.Add(system, "container/"+name, unit, total/float64(*count), report.Goal{})
			})
		})
	}
	run(report.Muster, func(b *testing.B) starter { return newPodsOf(b, *musterBinary) })
	if *baseline != "" {
		name, path, _ := strings.Cut(*baseline, "=")
		run(name, func(b *testing.B) starter { return newPodsOf(b, path) })
	}
	// Docker leaves its firewall rules behind, so it runs last, in the last file of the package.
	run("docker", func(b *testing.B) starter { return newDocker(b) })
	harness.Must(b, results.Print(os.Stdout))
	harness.Must(b, report.Save(filepath.Join(harness.Root(), "build", "bench"), "podcost", results))
}

func newPodsOf(b *testing.B, binary string) pods {
	c := harness.NewClusterOf(b, binary, 1, 1, harness.OwnNames())
	harness.Must(b, c.LoadImages(b.Context()))
	return newPods(b, c)
}

func measureCost(b *testing.B, with starter, add func(name, unit string, total float64)) {
	with.start(b, 1) // Pull and unpack the image.
	with.remove(b, 1)
	time.Sleep(2 * time.Second) // The removal finishes in the background.
	before := readMemory(b)
	used := cpuTime(b)
	with.start(b, *count)
	started := cpuTime(b)
	time.Sleep(*rest)
	rested := cpuTime(b)
	after := readMemory(b)
	if after.processes[application] != *count {
		b.Fatalf("%d of %d containers are running", after.processes[application], *count)
	}
	var total float64
	for _, kind := range []string{application, shim, logWriter, daemons} {
		growth := after.pss[kind] - before.pss[kind]
		add("pss/"+kind, "MiB", growth)
		total += growth
	}
	add("pss", "MiB", total)
	add("working-set", "MiB", after.workingSet-before.workingSet)
	add("cpu/start", "ms", (started-used).Seconds()*1000)
	add("cpu/rest", "ms", (rested-started).Seconds()*1000)
	with.remove(b, *count)
}

// memory is in MiB. The maps are indexed by the kind of process.
type memory struct {
	pss       map[string]float64
	processes map[string]int
	// workingSet is that of the benchmark's cgroup, and includes the kernel's memory.
	workingSet float64
}

// readMemory measures all other processes in the benchmark's PID namespace.
func readMemory(b *testing.B) memory {
	usage, err := cgroupstats.Usage("/")
	harness.Must(b, err)
	m := memory{pss: map[string]float64{}, processes: map[string]int{}, workingSet: float64(usage.WorkingSet) / (1 << 20)}
	dirs, err := filepath.Glob("/proc/[0-9]*")
	harness.Must(b, err)
	for _, dir := range dirs {
		// Both are empty if the process has exited.
		command, _ := os.ReadFile(dir + "/cmdline")
		rollup, _ := os.ReadFile(dir + "/smaps_rollup")
		_, value, found := strings.Cut(string(rollup), "\nPss:")
		if !found || filepath.Base(dir) == strconv.Itoa(os.Getpid()) {
			continue
		}
		var kib float64
		_, err := fmt.Sscan(value, &kib)
		harness.Must(b, err)
		kind := kindOf(strings.Split(string(command), "\x00"))
		m.pss[kind] += kib / 1024
		m.processes[kind]++
	}
	return m
}

func kindOf(args []string) string {
	switch program := filepath.Base(args[0]); {
	case program == "whoami":
		return application
	case strings.HasPrefix(program, "containerd-shim"):
		return shim
	case len(args) > 1 && args[1] == "container-log":
		return logWriter
	}
	return daemons
}
