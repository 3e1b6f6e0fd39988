package pressure

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/node"
	"github.com/musterhq/muster/internal/testing/randtest"
)

// A shortage is over once there is as much more as is asked for, and its condition goes some
// time later.
func TestEvaluate(t *testing.T) {
	thresholds, err := Settings{
		Soft: []string{"memory.available<20%"}, SoftGracePeriod: map[string]string{"memory.available": "1m"},
		MinimumReclaim: map[string]string{"nodefs.available": "5%"},
	}.Thresholds()
	if err != nil {
		t.Fatal(err)
	}
	evaluate := tracker{thresholds: thresholds, transition: 5 * time.Minute}
	begin := time.Unix(1_000_000, 0)
	for _, step := range []struct {
		after        time.Duration
		memory, disk int64 // percent that are left
		state        string
		due          string
	}{
		{0, 50, 50, "", ""},
		{10 * time.Second, 15, 50, "memory", ""},
		{60 * time.Second, 15, 50, "memory", ""},
		{70 * time.Second, 15, 9, "memory disk", "memory.available nodefs.available"},
		{80 * time.Second, 50, 10, "memory disk", "nodefs.available"},
		{90 * time.Second, 50, 15, "memory disk", ""},
		{100 * time.Second, 50, 10, "memory disk", ""},
		{370 * time.Second, 50, 50, "disk", ""},
		{380 * time.Second, 50, 50, "", ""},
	} {
		state, due := evaluate.evaluate(Observations{Signals: map[Signal]Observation{
			Memory: {step.memory << 30, 100 << 30}, NodeDisk: {step.disk, 100},
		}}, begin.Add(step.after))
		var names, signals []string
		if state.Memory {
			names = append(names, "memory")
		}
		if state.Disk {
			names = append(names, "disk")
		}
		for _, d := range due {
			signals = append(signals, string(d.Signal))
		}
		if got := strings.Join(names, " "); got != step.state || strings.Join(signals, " ") != step.due {
			t.Errorf("after %v: lacks %q, evicts for %q; want %q, %q", step.after, got, signals, step.state, step.due)
		}
	}
}

// Whatever comes, a node that is short of something says so, and one that was not for the
// transition period does not.
func TestEvaluateOverTime(t *testing.T) {
	random := randtest.New(t)
	thresholds, err := Settings{MinimumReclaim: map[string]string{"memory.available": "100Mi"}}.Thresholds()
	if err != nil {
		t.Fatal(err)
	}
	evaluate := tracker{thresholds: thresholds, transition: time.Minute}
	now, last := time.Unix(1_000_000, 0), time.Time{}
	for range 10_000 {
		now = now.Add(time.Duration(1+random.IntN(60)) * time.Second)
		left := random.Int64N(400 << 20)
		state, due := evaluate.evaluate(Observations{Signals: map[Signal]Observation{Memory: {left, 1 << 30}}}, now)
		if len(due) > 0 {
			last = now
		}
		short, plenty := left < 100<<20, left >= 200<<20
		if (short && len(due) == 0) || (plenty && len(due) > 0) || state.Memory != (now.Sub(last) < time.Minute) || state.Disk || state.PIDs {
			t.Fatalf("%d MiB left %v after the last shortage: %+v, evicts for %v", left>>20, now.Sub(last), state, due)
		}
	}
}

// Pods are evicted for want of processes only where somebody has chosen a threshold, as with
// kubelet.
func TestShortOfProcesses(t *testing.T) {
	for evicts, settings := range map[bool]Settings{false: {}, true: {Hard: []string{"pid.available<5%"}}} {
		thresholds, err := settings.Thresholds()
		if err != nil {
			t.Fatal(err)
		}
		evaluate := tracker{thresholds: thresholds}
		state, due := evaluate.evaluate(Observations{Signals: map[Signal]Observation{Processes: {4, 100}}}, time.Time{})
		if !state.PIDs || len(due) > 0 != evicts {
			t.Errorf("evicts for %v, want %t; the node lacks %+v", due, evicts, state)
		}
	}
}

func TestFullDiskIsNamed(t *testing.T) {
	thresholds, err := Settings{}.Thresholds()
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		left map[Signal]Observation
		want string
	}{
		{map[Signal]Observation{ImageDisk: {14, 100}, NodeDisk: {14, 100}}, "less than 15% of the space on containerd's image filesystem"},
		{map[Signal]Observation{ImageDisk: {1, 100}, NodeDisk: {9, 100}}, "less than 10% of the space on the data directory's filesystem"},
		{map[Signal]Observation{NodeInodes: {4, 100}}, "less than 5% of the inodes on the data directory's filesystem"},
		{map[Signal]Observation{ImageDisk: {15, 100}, NodeDisk: {10, 100}, NodeInodes: {5, 100}}, ""},
	} {
		evaluate := tracker{thresholds: thresholds}
		state, _ := evaluate.evaluate(Observations{Signals: c.left}, time.Time{})
		if state.Disk != (c.want != "") || !strings.HasPrefix(state.FullDisk, c.want) {
			t.Errorf("%v: %+v, want %q", c.left, state, c.want)
		}
	}
}

func TestRejectReason(t *testing.T) {
	tolerant := []corev1.Toleration{{Key: corev1.TaintNodeMemoryPressure, Operator: corev1.TolerationOpExists}}
	for _, c := range []struct {
		name        string
		state       node.Pressure
		class       corev1.PodQOSClass
		tolerations []corev1.Toleration
		want        string
	}{
		{"room", node.Pressure{}, corev1.PodQOSBestEffort, nil, ""},
		{"no memory", node.Pressure{Memory: true}, corev1.PodQOSBestEffort, nil, "The node had condition: [MemoryPressure]. "},
		{"asks for memory", node.Pressure{Memory: true}, corev1.PodQOSBurstable, nil, ""},
		{"tolerates it", node.Pressure{Memory: true}, corev1.PodQOSBestEffort, tolerant, ""},
		{"no disk either", node.Pressure{Memory: true, Disk: true}, corev1.PodQOSGuaranteed, tolerant, "The node had condition: [MemoryPressure DiskPressure]. "},
	} {
		p := &corev1.Pod{Spec: corev1.PodSpec{Tolerations: c.tolerations}, Status: corev1.PodStatus{QOSClass: c.class}}
		if got := rejectReason(c.state, p); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
	}
}
