package metricshistory_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/metricshistory"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime"
	"github.com/musterhq/muster/agent/runtime/cgroupstats"
	"github.com/musterhq/muster/agent/volume/persistent"
)

const netDev = `Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo: 5 1 0 0 0 0 0 0 5 1 0 0 0 0 0 0
 tunl0: 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0
mp0123456789ab: 7 1 0 0 0 0 0 0 7 1 0 0 0 0 0 0
  eth0:1000 10 1 2 0 0 0 0 2000 20 3 4 0 0 0 0
`

type sample struct {
	labels labels.Labels
	value  float64
}

// rig is a node whose procfs and cgroups are in a temporary directory. It is also the sampler's Batch.
type rig struct {
	t       *testing.T
	root    string
	config  metricshistory.Config
	pods    []pod.Snapshot
	volumes []persistent.Usage
	log     bytes.Buffer
	times   []time.Time
	samples []sample // of the last round
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t, root: t.TempDir()}
	r.config = metricshistory.Config{
		Node: "n1", DataDir: r.root, Proc: r.root + "/proc", Cgroups: &cgroupstats.Reader{Root: r.root + "/cgroup", Unified: true},
		Pods: func() []pod.Snapshot { return r.pods }, Volumes: func(string) []persistent.Usage { return r.volumes },
		ImageDisk: func(context.Context) (runtime.Disk, error) { return runtime.Disk{Path: r.root}, nil },
		Batch:     r, Logger: slog.New(slog.NewTextHandler(&r.log, nil)),
	}
	r.write("proc/stat", "cpu  9 9 9 9 9 9 9 9 0 0\ncpu0 100 200 300 400 500 600 700 800 0 0\nintr 1 2\nbtime 1700000000\n")
	r.write("proc/meminfo", "MemTotal:        8 kB\nMemAvailable:    2 kB\nSwapCached:      1 kB\n")
	r.write("proc/loadavg", "0.50 1.00 1.50 1/100 42\n")
	r.write("proc/diskstats", " 8 0 sda 1 0 2 0 1 0 4 0 0 1500 0\n 8 1 sda1 1 0 2 0 1 0 4 0 0 1500 0\n 7 0 loop0 1 0 2 0 1 0 4 0 0 1 0\n")
	r.write("proc/thread-self/net/dev", netDev)
	r.write("proc/42/net/dev", netDev)
	return r
}

func (r *rig) Begin(t time.Time)              { r.times, r.samples = append(r.times, t), nil }
func (r *rig) Add(l labels.Labels, v float64) { r.samples = append(r.samples, sample{l, v}) }
func (r *rig) Commit() error                  { return nil }

func (r *rig) write(name, content string) {
	name = filepath.Join(r.root, name)
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		r.t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) sample(s *metricshistory.Sampler) {
	r.t.Helper()
	if err := s.Sample(r.t.Context(), time.Now()); err != nil {
		r.t.Fatal(err)
	}
}

// lines returns the sorted samples whose names have a prefix, without the labels in omit.
func (r *rig) lines(prefix string, omit ...string) (out []string) {
	for _, s := range r.samples {
		if name := s.labels.Get("__name__"); strings.HasPrefix(name, prefix) {
			out = append(out, fmt.Sprintf("%s%s %v", name, labels.NewBuilder(s.labels).Del("__name__").Del(omit...).Labels(), s.value))
		}
	}
	slices.Sort(out)
	return out
}

// expect compares lines with text, in which the order and the indentation do not matter.
func (r *rig) expect(got []string, text string) {
	r.t.Helper()
	var want []string
	for line := range strings.Lines(strings.TrimSpace(text)) {
		want = append(want, strings.TrimSpace(line))
	}
	slices.Sort(want)
	if !slices.Equal(got, want) {
		r.t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// running returns a ready pod of the Deployment web. Its container has the cgroup /NAME/c0 and the PID 42.
func running(name string) pod.Snapshot {
	amounts := corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("250m"), corev1.ResourceMemory: resource.MustParse("1Ki")}
	return pod.Snapshot{
		Pod: &corev1.Pod{
			Namespace: "shop", Name: name, UID: types.UID("uid-" + name), Labels: map[string]string{"pod-template-hash": "5d8f"},
			OwnerReferences: []metav1.OwnerReference{{Kind: "ReplicaSet", Name: "web-5d8f", Controller: new(true)}},
			Spec:            corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Resources: corev1.ResourceRequirements{Requests: amounts, Limits: amounts}}}},
		},
		Status: &corev1.PodStatus{
			Phase: corev1.PodRunning, PodIP: "10.0.0.2", Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}},
			ContainerStatuses: []corev1.ContainerStatus{{Name: "main"}},
		},
		State: &runtime.Pod{
			Sandbox:    runtime.Sandbox{Namespace: "shop", Name: name, CgroupPath: "/" + name, NetNS: "/netns"},
			Containers: []runtime.Container{{ID: "c0", Name: "main", ImageRef: "web:1", Pid: 42, State: runtime.Running}},
		},
	}
}
