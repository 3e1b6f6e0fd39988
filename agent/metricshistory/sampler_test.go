package metricshistory_test

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/agent/metricshistory"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/stats"
	"github.com/musterhq/muster/agent/volume/persistent"
)

var podLabels = []string{"node", "job", "metrics_path", "namespace", "pod", "workload", "workload_kind"}

func TestContainersAgreeWithTheCadvisorEndpoint(t *testing.T) {
	r := newRig(t)
	p := running("a")
	r.pods = []pod.Snapshot{p}
	for name, content := range map[string]string{
		"cpu.stat": "usage_usec 1500000\nnr_periods 10\nnr_throttled 3\n", "memory.current": "900", "memory.stat": "anon 500\ninactive_file 100\n",
		"memory.events": "oom_kill 2\n", "io.stat": "999:0 rbytes=7 wbytes=8\n",
	} {
		r.write("cgroup/a/c0/"+name, content)
	}
	r.sample(metricshistory.New(r.config))
	used, err := r.config.Cgroups.Usage("/a/c0")
	if err != nil {
		t.Fatal(err)
	}
	registry := prometheus.NewRegistry()
	registry.MustRegister(stats.Cadvisor(&stats.Usage{Extended: &stats.Extended{}, Pods: []stats.Pod{{
		Sandbox: p.State.Sandbox, Containers: []stats.Container{{Container: p.State.Containers[0], Used: used}},
		Traffic: []runtime.Traffic{{Interface: "eth0", In: runtime.Packets{Bytes: 1000}, Out: runtime.Packets{Bytes: 2000}}},
	}}}, 1))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var exposed []string
	for _, f := range families {
		for _, m := range f.Metric {
			b := labels.NewBuilder(labels.EmptyLabels())
			for _, l := range m.Label {
				b.Set(l.GetName(), l.GetValue())
			}
			exposed = append(exposed, fmt.Sprintf("%s%s %v", f.GetName(), b.Del("id", "name").Labels(), m.GetCounter().GetValue()+m.GetGauge().GetValue()))
		}
	}
	recorded := r.lines("container_", "node", "job", "metrics_path", "workload", "workload_kind")
	if len(recorded) != 10 {
		t.Errorf("want 10 series: %q", recorded)
	}
	for _, line := range recorded {
		if !slices.Contains(exposed, line) {
			t.Errorf("/metrics/cadvisor lacks %s", line)
		}
	}
	r.expect(r.lines("container_memory_working"), `container_memory_working_set_bytes{container="main", image="web:1", job="kubelet", `+
		`metrics_path="/metrics/cadvisor", namespace="shop", node="n1", pod="a", workload="web", workload_kind="Deployment"} 800`)
}

func TestARestartedContainerContinuesItsSeries(t *testing.T) {
	r := newRig(t)
	s := metricshistory.New(r.config)
	r.pods = []pod.Snapshot{running("a")}
	r.write("cgroup/a/c0/cpu.stat", "usage_usec 9000000\n")
	r.sample(s)
	before := r.lines("container_cpu")
	if err := os.RemoveAll(r.root + "/cgroup/a/c0"); err != nil {
		t.Fatal(err)
	}
	r.sample(s)
	r.expect(r.lines("container_"), "")

	// Only the runtime's state changes, as while the servers are down.
	r.pods[0].State = running("a").State
	r.pods[0].State.Containers[0].ID, r.pods[0].State.Sandbox.NetNS = "c1", ""
	r.write("cgroup/a/c1/cpu.stat", "usage_usec 1000000\n")
	r.sample(s)
	r.expect(r.lines("container_cpu"), strings.Replace(before[0], "} 9", "} 1", 1))
	r.expect(r.lines("container_network"), "")
}

func TestPodState(t *testing.T) {
	r := newRig(t)
	s := metricshistory.New(r.config)
	r.pods = []pod.Snapshot{running("a")}
	r.sample(s)
	r.expect(r.lines("kube_", podLabels...), `
		kube_pod_info{created_by_kind="ReplicaSet", created_by_name="web-5d8f", host_network="false", pod_ip="10.0.0.2", uid="uid-a"} 1
		kube_pod_owner{owner_is_controller="true", owner_kind="ReplicaSet", owner_name="web-5d8f"} 1
		kube_pod_status_phase{phase="Running"} 1
		kube_pod_status_ready{condition="true"} 1
		kube_pod_container_status_restarts_total{container="main"} 0
		kube_pod_container_resource_requests{container="main", resource="cpu", unit="core"} 0.25
		kube_pod_container_resource_requests{container="main", resource="memory", unit="byte"} 1024
		kube_pod_container_resource_limits{container="main", resource="cpu", unit="core"} 0.25
		kube_pod_container_resource_limits{container="main", resource="memory", unit="byte"} 1024`)
	killed := corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{Reason: "OOMKilled"}}
	r.pods[0].Status = &corev1.PodStatus{
		Phase:                 corev1.PodFailed,
		ContainerStatuses:     []corev1.ContainerStatus{{Name: "main", RestartCount: 3, State: killed, LastTerminationState: killed}},
		InitContainerStatuses: []corev1.ContainerStatus{{Name: "setup", State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}}},
	}
	r.sample(s)
	r.expect(slices.Concat(r.lines("kube_pod_container", podLabels...), r.lines("kube_pod_init", podLabels...), r.lines("kube_pod_status", podLabels...)), `
		kube_pod_status_phase{phase="Failed"} 1
		kube_pod_status_ready{condition="true"} 0
		kube_pod_status_ready{condition="false"} 1
		kube_pod_container_status_restarts_total{container="main"} 3
		kube_pod_container_status_terminated_reason{container="main", reason="OOMKilled"} 1
		kube_pod_container_status_last_terminated_reason{container="main", reason="OOMKilled"} 1
		kube_pod_init_container_status_restarts_total{container="setup"} 0
		kube_pod_init_container_status_waiting_reason{container="setup", reason="CrashLoopBackOff"} 1`)
}

func TestOnlyTheNewestEndedPodsAreRecorded(t *testing.T) {
	r := newRig(t)
	for i := range 252 {
		p := running(fmt.Sprint(i))
		p.Pod.CreationTimestamp = metav1.Unix(int64(i), 0)
		if i > 0 {
			p.Status.Phase = corev1.PodSucceeded
		}
		r.pods = append(r.pods, p)
	}
	r.sample(metricshistory.New(r.config))
	got := r.lines("kube_pod_status_phase")
	if all := fmt.Sprint(got); len(got) != 251 || strings.Contains(all, `pod="1"`) {
		t.Errorf("want the running pod and the 250 newest ended pods: %s", all)
	}
}

func TestASharedClaimIsRecordedOnce(t *testing.T) {
	r := newRig(t)
	r.pods = []pod.Snapshot{running("a"), running("b")}
	for _, p := range r.pods {
		p.Pod.Spec.Volumes = []corev1.Volume{{PersistentVolumeClaim: &corev1.PersistentVolumeClaimVolumeSource{}}}
	}
	r.volumes = []persistent.Usage{{Name: "inline"}, {Claim: "data", Capacity: 1, Available: 2, Used: 3, Files: 4, FilesFree: 5, FilesUsed: 6}}
	r.sample(metricshistory.New(r.config))
	want := ""
	for i, name := range []string{"capacity_bytes", "available_bytes", "used_bytes", "inodes", "inodes_free", "inodes_used"} {
		want += fmt.Sprintf("kubelet_volume_stats_%s{namespace=\"shop\", persistentvolumeclaim=\"data\"} %d\n", name, i+1)
	}
	r.expect(r.lines("kubelet_", "node", "job", "metrics_path"), want)
}

func TestNode(t *testing.T) {
	r := newRig(t)
	r.sample(metricshistory.New(r.config))
	want := `
		node_boot_time_seconds{} 1.7e+09
		node_memory_MemTotal_bytes{} 8192
		node_memory_MemAvailable_bytes{} 2048
		node_load1{} 0.5
		node_load5{} 1
		node_load15{} 1.5
		node_disk_read_bytes_total{device="sda"} 1024
		node_disk_written_bytes_total{device="sda"} 2048
		node_disk_io_time_seconds_total{device="sda"} 1.5
		node_network_receive_bytes_total{device="eth0"} 1000
		node_network_receive_errs_total{device="eth0"} 1
		node_network_receive_drop_total{device="eth0"} 2
		node_network_transmit_bytes_total{device="eth0"} 2000
		node_network_transmit_errs_total{device="eth0"} 3
		node_network_transmit_drop_total{device="eth0"} 4`
	for i, mode := range []string{"user", "nice", "system", "idle", "iowait", "irq", "softirq", "steal"} {
		want += fmt.Sprintf("\nnode_cpu_seconds_total{cpu=\"0\", mode=%q} %d", mode, i+1)
	}
	r.expect(slices.DeleteFunc(r.lines("node_", "node", "instance", "job"), func(l string) bool { return strings.HasPrefix(l, "node_filesystem") }), want)
	// The data directory and the images share a filesystem, which may be the root filesystem.
	if got := r.lines("node_filesystem_size_bytes"); len(got) > 2 || !strings.Contains(fmt.Sprint(got), `mountpoint="/"`) || len(slices.Compact(slices.Clone(got))) != len(got) {
		t.Errorf("filesystems: %q", got)
	}
}

func TestRunLogsAFailureOnceAndEndsItsSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		if err := os.Remove(r.root + "/proc/loadavg"); err != nil {
			t.Fatal(err)
		}
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), 40*time.Second)
		defer cancel()
		metricshistory.New(r.config).Run(ctx)
		var got []time.Duration
		for _, at := range r.times {
			got = append(got, at.Sub(start))
		}
		if fmt.Sprint(got) != "[3s 18s 33s 40s]" || len(r.samples) > 0 {
			t.Errorf("committed after %v, finally %d samples", got, len(r.samples))
		}
		if log := r.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, "loadavg") {
			t.Errorf("the log is %q", log)
		}
	})
}
