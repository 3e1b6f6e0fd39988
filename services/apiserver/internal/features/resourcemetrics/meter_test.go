package resourcemetrics_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"
	corev1 "k8s.io/api/core/v1"
	metricsv1beta1 "k8s.io/metrics/pkg/apis/metrics/v1beta1"

	"github.com/musterhq/muster/internal/security/pki"
	agentv1 "github.com/musterhq/muster/proto/muster/agent/v1"
	"github.com/musterhq/muster/services/apiserver/internal/features/resourcemetrics"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// machines are nodes whose pods use a tenth of a core each, and whose containers run since born.
type machines struct {
	mu     sync.Mutex
	pods   map[string][]*corev1.Pod // by node
	hangs  map[string]bool
	delay  time.Duration // of every response
	asked  map[string]int
	born   map[string]time.Time // of containers that began later than the machine; by pod
	booted time.Time
}

func (m *machines) Usage(ctx context.Context, node string) (*agentv1.UsageResponse, error) {
	time.Sleep(m.delay)
	m.mu.Lock()
	defer m.mu.Unlock()
	m.asked[node]++
	if m.hangs[node] {
		m.mu.Unlock()
		<-ctx.Done()
		m.mu.Lock()
		return nil, ctx.Err()
	}
	out := &agentv1.UsageResponse{Node: used(m.booted, 2)}
	for _, p := range m.pods[node] {
		start := m.booted
		if born, ok := m.born[p.Name]; ok {
			start = born
		}
		out.Pods = append(out.Pods, &agentv1.PodUsage{Namespace: p.Namespace, Name: p.Name, Uid: string(p.UID), Containers: []*agentv1.ContainerUsage{
			{Name: "main", Usage: used(start, 0.1)},
		}})
	}
	return out, nil
}

func used(start time.Time, cores float64) *agentv1.Usage {
	return &agentv1.Usage{
		Time: timestamppb.Now(), Start: timestamppb.New(start),
		CpuNanoseconds: uint64(cores * float64(time.Since(start))), MemoryBytes: 5 << 20, WorkingSetBytes: 3 << 20,
	}
}

// start makes a cluster of nodes "a" and "b" with a pod each. Only "a" is Ready.
func start(t *testing.T) (*resourcemetrics.Meter, *objects.Service, *machines) {
	t.Helper()
	s, _ := objectstest.New(t)
	m := &machines{pods: map[string][]*corev1.Pod{}, hangs: map[string]bool{}, asked: map[string]int{}, born: map[string]time.Time{}, booted: time.Now().Add(-time.Hour)}
	create := func(obj registry.Object) registry.Object {
		k, _ := s.Kinds().Of(obj)
		out, err := s.Create(objectstest.As(pki.AdminIdentity()), objects.Target{Kind: k, Namespace: obj.GetNamespace()}, obj, false)
		if err != nil {
			t.Fatal(err)
		}
		made, err := out.Decode()
		if err != nil {
			t.Fatal(err)
		}
		return made
	}
	for node, ready := range map[string]corev1.ConditionStatus{"a": corev1.ConditionTrue, "b": corev1.ConditionUnknown} {
		create(&corev1.Node{
			Name: node, Labels: map[string]string{"disk": node},
			Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}},
		})
		pod := create(&corev1.Pod{
			Namespace: "default", Name: "on-" + node, Labels: map[string]string{"app": node},
			Spec: corev1.PodSpec{NodeName: node, Containers: []corev1.Container{{Name: "main", Image: "a"}}},
		})
		m.pods[node] = append(m.pods[node], pod.(*corev1.Pod))
	}
	meter := resourcemetrics.New(s, m)
	ctx, cancel := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- meter.Run(ctx) }()
	t.Cleanup(func() { cancel(); <-ended })
	return meter, s, m
}

func words(t *testing.T, all []registry.Object, err error) string {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, obj := range all {
		switch o := obj.(type) {
		case *metricsv1beta1.NodeMetrics:
			out = append(out, fmt.Sprintf("%s %dm %s in %s", o.Name, o.Usage.Cpu().MilliValue(), o.Usage.Memory(), o.Window.Duration))
		case *metricsv1beta1.PodMetrics:
			c := o.Containers[0]
			out = append(out, fmt.Sprintf("%s/%s %dm %s in %s", o.Name, c.Name, c.Usage.Cpu().MilliValue(), c.Usage.Memory(), o.Window.Duration))
		}
	}
	return strings.Join(out, ", ")
}

func TestMeasures(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		meter, _, m := start(t)
		if all, err := meter.Nodes(t.Context(), objects.Target{}, "", ""); words(t, all, err) != "a 2000m 3Mi in 1s, b 2000m 3Mi in 1s" {
			t.Errorf("nodes: %s", words(t, all, err))
		}
		// The answers are of use for other questions, too, and one at a time asks.
		var asking sync.WaitGroup
		for range 5 {
			asking.Go(func() {
				all, err := meter.Pods(t.Context(), objects.Target{Namespace: "default"}, "app=a", "")
				if got := words(t, all, err); got != "on-a/main 100m 3Mi in 1s" {
					t.Errorf("pods: %s", got)
				}
			})
		}
		asking.Wait()
		if m.asked["a"] != 2 || m.asked["b"] != 2 {
			t.Errorf("asked %v times, want 2", m.asked)
		}
		// Who asks often gets what is smoothed a little.
		for range 10 {
			time.Sleep(2 * time.Second)
			if _, err := meter.Pods(t.Context(), objects.Target{}, "", "metadata.name=on-a"); err != nil {
				t.Fatal(err)
			}
		}
		if all, err := meter.Pods(t.Context(), objects.Target{}, "", ""); words(t, all, err) != "on-a/main 100m 3Mi in 4s, on-b/main 100m 3Mi in 20s" &&
			words(t, all, err) != "on-a/main 100m 3Mi in 4s, on-b/main 100m 3Mi in 21s" {
			t.Errorf("pods: %s", words(t, all, err))
		}
	})
}

// A node that hangs delays the first one who asks by a second, and nobody else. What it said before
// is told for half a minute.
func TestHangingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		meter, _, m := start(t)
		ask := func() (names []string, took time.Duration) {
			began := time.Now()
			all, err := meter.Nodes(t.Context(), objects.Target{}, "", "")
			if err != nil {
				t.Fatal(err)
			}
			for _, obj := range all {
				names = append(names, obj.GetName())
			}
			return names, time.Since(began)
		}
		ask()
		m.mu.Lock()
		m.hangs["b"] = true
		m.mu.Unlock()
		time.Sleep(5 * time.Second)
		for i, want := range []time.Duration{time.Second, 0, 0, 0} {
			if names, took := ask(); !slices.Equal(names, []string{"a", "b"}) || took != want {
				t.Errorf("question %d: %v after %s, want both after %s", i, names, took, want)
			}
			time.Sleep(5500 * time.Millisecond)
		}
		time.Sleep(5 * time.Second)
		if names, took := ask(); !slices.Equal(names, []string{"a"}) || took != 0 {
			t.Errorf("in the end: %v after %s, want a", names, took)
		}
		// A caller that goes does not wait.
		ctx, cancel := context.WithCancelCause(t.Context())
		gone := errors.New("gone")
		cancel(gone)
		if _, err := meter.Nodes(ctx, objects.Target{}, "", ""); !errors.Is(err, gone) {
			t.Errorf("a caller that went: %v", err)
		}
	})
}

// A busy node and its pods are reported however rarely a client asks. A node that is not Ready
// delays the response by one second only.
func TestBusyNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		meter, _, m := start(t)
		m.delay, m.hangs["b"] = 3*time.Second, true
		for _, pause := range []time.Duration{0, time.Minute, 29500 * time.Millisecond, 20 * time.Second, 2 * time.Second, 35 * time.Second} {
			time.Sleep(pause)
			began := time.Now()
			nodes, err := meter.Nodes(t.Context(), objects.Target{}, "", "")
			if got := words(t, nodes, err); len(nodes) != 1 || !strings.HasPrefix(got, "a 2000m") || time.Since(began) > 7*time.Second {
				t.Errorf("nodes after a pause of %s: %q in %s", pause, got, time.Since(began))
			}
			pods, err := meter.Pods(t.Context(), objects.Target{}, "app=a", "")
			if got := words(t, pods, err); !strings.HasPrefix(got, "on-a/main 100m") {
				t.Errorf("pods after a pause of %s: %q", pause, got)
			}
		}
	})
}

// A container that has just begun is measured since then.
func TestNewContainer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		meter, _, m := start(t)
		if _, err := meter.Pods(t.Context(), objects.Target{}, "", ""); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * time.Second)
		m.mu.Lock()
		m.born["on-a"] = time.Now()
		m.mu.Unlock()
		all, err := meter.Pods(t.Context(), objects.Target{}, "app=a", "")
		if got := words(t, all, err); got != "" {
			t.Errorf("at once: %s", got)
		}
		time.Sleep(3 * time.Second)
		all, err = meter.Pods(t.Context(), objects.Target{}, "app=a", "")
		if got := words(t, all, err); got != "on-a/main 100m 3Mi in 3s" {
			t.Errorf("3 s later: %s", got)
		}
	})
}
