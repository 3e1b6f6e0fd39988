package pressure_test

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/pressure"
)

// shortNode lacks a resource until the step named enough has been taken.
type shortNode struct {
	signal pressure.Signal
	enough string
	steps  []string
}

func (n *shortNode) take(step string) error {
	n.steps = append(n.steps, step)
	return nil
}

func (n *shortNode) observe(context.Context) (pressure.Observations, error) {
	o := pressure.Observation{Capacity: 100 << 30}
	if len(n.steps) > 0 && n.steps[len(n.steps)-1] == n.enough {
		o.Available = o.Capacity
	}
	return pressure.Observations{Signals: map[pressure.Signal]pressure.Observation{n.signal: o}}, nil
}

func (n *shortNode) Evictable() []*corev1.Pod                          { return []*corev1.Pod{{}} }
func (n *shortNode) Evict(context.Context, string, pod.Eviction) error { return n.take("pod") }
func (n *shortNode) RemoveDeadContainers(context.Context)              { _ = n.take("containers") }
func (n *shortNode) RemoveUnused(context.Context) error                { return n.take("images") }
func (n *shortNode) Measure(context.Context, *corev1.Pod, bool) (pod.Used, error) {
	large := sizes{"c": {Bytes: 50 * gib}}
	return pod.Used{Disk: pod.Disk{Volumes: large, Layers: large}}, nil
}

type history struct {
	node *shortNode
	name string
}

func (h history) Release() error { return h.node.take(h.name) }

func TestHistoriesAreReleasedBeforePodsAndOnlyIfThatHelps(t *testing.T) {
	for _, c := range []struct {
		signal       pressure.Signal
		enough, want string
	}{
		{pressure.NodeDisk, "trash", "trash"},
		{pressure.NodeDisk, "containers", "trash containers"},
		{pressure.NodeDisk, "logs", "trash containers logs"},
		{pressure.NodeDisk, "metrics", "trash containers logs metrics"},
		{pressure.NodeDisk, "pod", "trash containers logs metrics pod"},
		{pressure.ImageDisk, "pod", "trash containers images pod"},
		{pressure.Memory, "pod", "pod"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &shortNode{signal: c.signal, enough: c.enough}
			monitor, err := pressure.NewMonitor(pressure.Settings{}, n.observe)
			if err != nil {
				t.Fatal(err)
			}
			announced := false
			e := pressure.Evictor{
				Monitor: monitor, Pods: n, Images: n, Histories: []pressure.History{history{n, "logs"}, history{n, "metrics"}},
				EmptyTrash: func(context.Context) { _ = n.take("trash") },
				Notify:     func(_, reason, _ string) { announced = announced || reason == "DeletingHistory" }, Logger: slog.New(slog.DiscardHandler),
			}
			ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
			defer cancel()
			_ = e.Run(ctx)
			if got := strings.Join(n.steps, " "); got != c.want || announced != strings.Contains(got, "logs") {
				t.Errorf("%+v: got %s; announced: %t", c, got, announced)
			}
		})
	}
}

// leakyNode has 256 MiB, of which a pod takes 4 MiB each second.
type leakyNode struct {
	shortNode
	begin   time.Time
	evicted []int64 // the available MiB at each eviction
}

func (n *leakyNode) available() int64 { return 150 - int64(4*time.Since(n.begin).Seconds()) }

func (n *leakyNode) observe(context.Context) (pressure.Observations, error) {
	o := pressure.Observation{Available: n.available() << 20, Capacity: 256 << 20}
	return pressure.Observations{Signals: map[pressure.Signal]pressure.Observation{pressure.Memory: o}}, nil
}

func (n *leakyNode) Evict(context.Context, string, pod.Eviction) error {
	n.evicted = append(n.evicted, n.available())
	return nil
}

func TestALeakIsEvictedCloseToTheThreshold(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &leakyNode{begin: time.Now()}
		monitor, err := pressure.NewMonitor(pressure.Settings{}, n.observe)
		if err != nil {
			t.Fatal(err)
		}
		e := pressure.Evictor{Monitor: monitor, Pods: n, Notify: func(_, _, _ string) {}, Logger: slog.New(slog.DiscardHandler)}
		ctx, cancel := context.WithTimeout(t.Context(), 31*time.Second)
		defer cancel()
		_ = e.Run(ctx)
		if len(n.evicted) != 1 || n.evicted[0] < 58 {
			t.Errorf("pods were evicted with %v MiB available, want one eviction just below 64 MiB", n.evicted)
		}
	})
}
