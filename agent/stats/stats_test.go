package stats_test

import (
	"context"
	"encoding/json"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/stats"
	"github.com/musterhq/muster/agent/volume/persistent"
	"github.com/musterhq/muster/internal/linux/safedir"
)

func usage(cpu time.Duration, memory int64) runtime.Usage {
	return runtime.Usage{CPU: cpu, Memory: memory + 10, WorkingSet: memory, Processes: 2,
		Periods: 10, Throttled: 3, Anonymous: memory - 1, Disks: []runtime.DiskUse{{Device: "/dev/sda", Reads: 7}}}
}

// measured is a node with a pod, of which everything is known.
func measured() *stats.Usage {
	at, network := time.Unix(200, 0), []runtime.Traffic{{Interface: "eth0", In: runtime.Packets{Bytes: 1}, Out: runtime.Packets{Bytes: 2}}}
	disk := runtime.Disk{Capacity: 100, Available: 60, Inodes: 10, InodesFree: 9}
	limits := corev1.ResourceList{corev1.ResourceMemory: resource.MustParse("1500"), corev1.ResourceCPU: resource.MustParse("500m")}
	return &stats.Usage{
		Node: "n1", Time: at, Booted: time.Unix(100, 0),
		Machine: runtime.Usage{CPU: time.Minute, Memory: 1 << 30, WorkingSet: 1 << 29, Details: runtime.Details{DiskPressure: runtime.Pressure{Some: runtime.Wait{Total: 3 * time.Second}}}},
		Extended: &stats.Extended{MemoryLimit: 1 << 31, Processes: 5, ProcessLimit: 100, Traffic: network, Disk: disk, Images: disk, Parts: []stats.Part{
			{Name: stats.Pods, Cgroup: "/muster", Used: usage(2*time.Second, 3000), Started: time.Unix(100, 0)},
		}},
		Pods: []stats.Pod{{
			Namespace: "default", Name: "web", PodUID: "u", CgroupPath: "/muster/podu", CreatedAt: time.Unix(100, 0),
			Used: usage(1500*time.Millisecond, 2000), Time: at, Traffic: network,
			Containers: []stats.Container{{ID: "c1", Name: "main", ImageRef: "web:1", StartedAt: time.Unix(100, 5e8), Used: usage(time.Second, 1000)}},
			Spec:       &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Resources: corev1.ResourceRequirements{Limits: limits}}}}},
			Volumes:    []persistent.Usage{{Name: "data", Claim: "disk", Time: at, Capacity: 100, Available: 60, Used: 40, Files: 10, FilesFree: 9, FilesUsed: 1}},
			DiskTime:   at,
			Disk: pod.Disk{
				Layers: map[string]safedir.Size{"main": {Bytes: 20, Inodes: 1}}, Logs: map[string]safedir.Size{"main": {Bytes: 3, Inodes: 1}},
				Volumes: map[string]safedir.Size{"cache": {Bytes: 4, Inodes: 1}},
			},
		}},
	}
}

func exposed(t *testing.T, m prometheus.Collector) string {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(m)
	w := httptest.NewRecorder()
	promhttp.HandlerFor(registry, promhttp.HandlerOpts{}).ServeHTTP(w, httptest.NewRequest("GET", "/", nil))
	if w.Code != 200 {
		t.Fatal(w.Body)
	}
	return w.Body.String()
}

// The lines are those of kubelet's own tests of /metrics/resource.
func TestResource(t *testing.T) {
	got := exposed(t, stats.Resource(measured()))
	for _, want := range []string{
		"# HELP container_cpu_usage_seconds_total [STABLE] Cumulative cpu time consumed by the container in core-seconds",
		"# TYPE container_cpu_usage_seconds_total counter",
		`container_cpu_usage_seconds_total{container="main",namespace="default",pod="web"} 1 200000`,
		`container_memory_working_set_bytes{container="main",namespace="default",pod="web"} 1000 200000`,
		`container_start_time_seconds{container="main",namespace="default",pod="web"} 100.5`,
		"node_cpu_usage_seconds_total 60 200000",
		"node_memory_working_set_bytes 5.36870912e+08 200000",
		`pod_cpu_usage_seconds_total{namespace="default",pod="web"} 1.5 200000`,
		`pod_memory_working_set_bytes{namespace="default",pod="web"} 2000 200000`,
		"resource_scrape_error 0",
	} {
		if !strings.Contains(got, want+"\n") {
			t.Errorf("no line %s in\n%s", want, got)
		}
	}
	if got := exposed(t, stats.Resource(nil)); !strings.HasSuffix(got, "resource_scrape_error 1\n") {
		t.Errorf("when nothing could be measured:\n%s", got)
	}
}

// What the rules and dashboards of kube-prometheus ask for is there, with the labels by which they
// select it.
func TestCadvisor(t *testing.T) {
	got := exposed(t, stats.Cadvisor(measured(), 4))
	whole := `id="/muster/podu",image="",%name="",namespace="default",pod="web"} `
	main := `id="/muster/podu/c1",image="web:1",%name="c1",namespace="default",pod="web"} `
	for name, labels := range map[string]string{
		`container_cpu_usage_seconds_total{container="main",cpu="total",`:                 main + "1",
		`container_cpu_usage_seconds_total{container="",cpu="total",`:                     whole + "1.5",
		`container_cpu_cfs_periods_total{container="main",`:                               main + "10",
		`container_cpu_cfs_throttled_periods_total{container="main",`:                     main + "3",
		`container_memory_working_set_bytes{container="main",`:                            main + "1000",
		`container_memory_rss{container="main",`:                                          main + "999",
		`container_fs_reads_total{container="main",device="/dev/sda",`:                    main + "7",
		`container_fs_usage_bytes{container="main",device="",`:                            main + "20",
		`container_spec_memory_limit_bytes{container="main",`:                             main + "1500",
		`container_spec_cpu_quota{container="main",`:                                      main + "50000",
		`container_network_receive_bytes_total{container="",`:                             strings.Replace(whole, "%", `interface="eth0",`, 1) + "1",
		`container_network_transmit_bytes_total{container="",`:                            strings.Replace(whole, "%", `interface="eth0",`, 1) + "2",
		`container_cpu_usage_seconds_total{container="",cpu="total",id="/",image="",name`: `="",namespace="",pod=""} 60`,
		`container_memory_working_set_bytes{container="",id="/muster",image="",name`:      `="",namespace="",pod=""} 3000`,
		`container_pressure_io_waiting_seconds_total{container="",id="/",image="",name`:   `="",namespace="",pod=""} 3`,
		"machine_memory_bytes": " 2.147483648e+09", "machine_cpu_cores": " 4",
	} {
		if want := name + strings.Replace(labels, "%", "", 1) + "\n"; !strings.Contains(got, want) {
			t.Errorf("no line %s in\n%s", want, got)
		}
	}
}

func TestSummary(t *testing.T) {
	s := stats.New(stats.Config{})
	first, err := json.Marshal(s.Summary(measured()))
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		`"node":{"nodeName":"n1",`, `"startTime":"1970-01-01T00:01:40Z","cpu":{"time":"1970-01-01T00:03:20Z","usageCoreNanoSeconds":60000000000}`,
		`"availableBytes":1610612736,"usageBytes":1073741824,"workingSetBytes":536870912`,
		`"network":{"time":"1970-01-01T00:03:20Z","name":"eth0","rxBytes":1,"rxErrors":0,"txBytes":2,"txErrors":0,"interfaces":[`,
		`"systemContainers":[{"name":"pods","startTime":"1970-01-01T00:01:40Z","cpu":{"time":"1970-01-01T00:03:20Z","usageCoreNanoSeconds":2000000000}`,
		`"io":{"time":"1970-01-01T00:03:20Z","psi":{"full":{"total":0,"avg10":0,"avg60":0,"avg300":0},"some":{"total":3000000000,`,
		`"rlimit":{"time":"1970-01-01T00:03:20Z","maxpid":100,"curproc":5}`,
		`"podRef":{"name":"web","namespace":"default","uid":"u"}`,
		`"availableBytes":500,"usageBytes":1010,"workingSetBytes":1000,"rssBytes":999`,
		`"rootfs":{"time":"1970-01-01T00:03:20Z","availableBytes":60,"capacityBytes":100,"usedBytes":20,"inodesFree":9,"inodes":10,"inodesUsed":1}`,
		`"ephemeral-storage":{"time":"1970-01-01T00:03:20Z","availableBytes":60,"capacityBytes":100,"usedBytes":27,`,
		`"usedBytes":4,"inodesFree":9,"inodes":10,"inodesUsed":1,"name":"cache"}`,
		`"usedBytes":40,"inodesFree":9,"inodes":10,"inodesUsed":1,"name":"data","pvcRef":{"name":"disk","namespace":"default"}`,
		`"process_stats":{"process_count":2}`,
	} {
		if !strings.Contains(string(first), want) {
			t.Errorf("no %s in %s", want, first)
		}
	}
}

// How many cores are used is known from the second time on, over at least ten seconds.
func TestRates(t *testing.T) {
	s := stats.New(stats.Config{})
	for _, step := range []struct {
		after time.Duration
		cpu   time.Duration
		want  uint64
		known bool
	}{
		{0, time.Minute, 0, false}, {5 * time.Second, 2 * time.Minute, 0, false}, {10 * time.Second, 65 * time.Second, 5e8, true},
		{15 * time.Second, 3 * time.Minute, 5e8, true}, {10 * time.Minute, time.Hour, 0, false},
	} {
		u := measured()
		u.Time, u.Machine.CPU = u.Time.Add(step.after), step.cpu
		got := s.Summary(u).Node.CPU.UsageNanoCores
		if (got != nil) != step.known || (got != nil && *got != step.want) {
			t.Errorf("after %s: %v, want %d", step.after, got, step.want)
		}
	}
}

// asked is a runtime that counts how often it is asked what runs.
type asked struct {
	stats.Runtime
	times int
}

func (a *asked) Pods(context.Context) ([]runtime.Pod, error) {
	a.times++
	return nil, nil
}

// Who measures every other second does not ask each time what runs.
func TestAsksWhatRunsAfterChanges(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var a asked
		var changes uint64
		s := stats.New(stats.Config{Runtime: &a, Changes: func() uint64 { return changes }})
		for _, step := range []struct {
			after   time.Duration
			changed bool
			want    int
		}{{0, false, 1}, {20 * time.Second, false, 1}, {time.Second, true, 2}, {20 * time.Second, false, 2}, {20 * time.Second, false, 3}} {
			time.Sleep(step.after)
			if step.changed {
				changes++
			}
			if _, err := s.CPUAndMemory(t.Context()); err != nil {
				t.Fatal(err)
			}
			if a.times != step.want {
				t.Errorf("asked %d times, want %d: %+v", a.times, step.want, step)
			}
		}
	})
}
