package pressure_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/pressure"
	"github.com/musterhq/muster/internal/linux/safedir"
)

const mib, gib = 1 << 20, 1 << 30

type sizes = map[string]safedir.Size

// fullNode has two filesystems of 100 GiB and a million inodes each. An eviction frees what the pod used.
type fullNode struct {
	free            map[pressure.Signal]int64
	volumes, layers sizes // by pod; every pod is in volumes
	unmeasurable    string
	// writableAfter is how long the cluster rejects writes.
	writableAfter time.Duration
	evicted       []string
}

func (n *fullNode) observe(context.Context) (pressure.Observations, error) {
	o := pressure.Observations{Signals: map[pressure.Signal]pressure.Observation{}}
	for signal, free := range n.free {
		capacity := int64(100 * gib)
		if signal.Resource() == "inodes" {
			capacity = 1_000_000
		}
		o.Signals[signal] = pressure.Observation{Available: free, Capacity: capacity}
	}
	return o, nil
}

func (n *fullNode) Evictable() (all []*corev1.Pod) {
	for _, name := range slices.Sorted(maps.Keys(n.volumes)) {
		if !slices.Contains(n.evicted, name) {
			all = append(all, &corev1.Pod{Name: name, UID: types.UID(name)})
		}
	}
	return all
}

func (n *fullNode) Measure(_ context.Context, p *corev1.Pod, _ bool) (pod.Used, error) {
	if strings.Contains(n.unmeasurable, p.Name) {
		return pod.Used{}, errors.New("too deep")
	}
	return pod.Used{Disk: pod.Disk{Volumes: sizes{"v": n.volumes[p.Name]}, Layers: sizes{"c": n.layers[p.Name]}}}, nil
}

func (n *fullNode) Evict(_ context.Context, name string, _ pod.Eviction) error {
	n.evicted = append(n.evicted, name)
	volume, layer := n.volumes[name], n.layers[name]
	freed := map[pressure.Signal]int64{
		pressure.NodeDisk: volume.Bytes, pressure.NodeInodes: volume.Inodes, pressure.ImageDisk: layer.Bytes, pressure.Memory: gib,
	}
	for signal := range n.free {
		n.free[signal] += freed[signal]
	}
	return nil
}

func (n *fullNode) RemoveDeadContainers(context.Context) {}
func (n *fullNode) RemoveUnused(context.Context) error   { return nil }

func TestOnlyEvictionsThatHelpAndCanBeRecorded(t *testing.T) {
	type free = map[pressure.Signal]int64
	const never = time.Hour
	idle := safedir.Size{Bytes: 5 * mib, Inodes: 20}
	bytes := func(n int64) safedir.Size { return safedir.Size{Bytes: n} }
	crowd := sizes{}
	for name := range strings.FieldsSeq("a b c d e f g h i j k l") {
		crowd[name] = bytes(900 * mib)
	}
	for name, c := range map[string]struct {
		fullNode
		want string
	}{
		"another program fills the disk": {fullNode{free: free{pressure.NodeDisk: 0}, volumes: sizes{"a": idle, "b": bytes(200 * mib)}}, ""},
		"and is just past the threshold": {fullNode{free: free{pressure.NodeDisk: 10*gib - 1}, volumes: sizes{"a": idle}}, ""},
		"or uses all inodes":             {fullNode{free: free{pressure.NodeInodes: 0}, volumes: sizes{"a": {Bytes: 50 * gib, Inodes: 9}}}, ""},
		"a pod fills the disk": {fullNode{
			free: free{pressure.NodeDisk: 0}, volumes: sizes{"a": idle, "b": bytes(50 * gib)}, writableAfter: never}, "b"},
		"a pod uses all inodes": {fullNode{
			free: free{pressure.NodeInodes: 0}, volumes: sizes{"a": idle, "b": {Inodes: 900_000}}, writableAfter: never}, "b"},
		"many pods fill the disk": {fullNode{free: free{pressure.NodeDisk: 0}, volumes: crowd}, "a b c d e f g h i j k l"},
		"a pod helps a little":    {fullNode{free: free{pressure.NodeDisk: 0}, volumes: sizes{"a": idle, "b": bytes(2 * gib)}}, "b"},
		"but writes are rejected": {fullNode{free: free{pressure.NodeDisk: 0}, volumes: sizes{"b": bytes(2 * gib)}, writableAfter: never}, ""},
		"until they resume":       {fullNode{free: free{pressure.NodeDisk: 0}, volumes: sizes{"b": bytes(2 * gib)}, writableAfter: time.Minute}, "b"},
		"its data is on the other disk": {fullNode{
			free: free{pressure.ImageDisk: 0}, volumes: sizes{"a": bytes(50 * gib)}}, ""},
		"the second threshold has a cause": {fullNode{
			free: free{pressure.NodeDisk: 0, pressure.ImageDisk: 0}, volumes: sizes{"a": idle, "b": idle}, layers: sizes{"b": bytes(50 * gib)}}, "b"},
		"a pod cannot be measured": {fullNode{free: free{pressure.NodeDisk: 0}, volumes: sizes{"a": idle, "b": idle}, unmeasurable: "b"}, "b"},
		"no pod can be measured":   {fullNode{free: free{pressure.NodeDisk: 0}, volumes: sizes{"a": idle, "b": idle}, unmeasurable: "a b"}, ""},
		"memory does not wait":     {fullNode{free: free{pressure.Memory: 0}, volumes: sizes{"a": idle}, writableAfter: never}, "a"},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, start, explained := &c.fullNode, time.Now(), 0
			monitor, err := pressure.NewMonitor(pressure.Settings{}, n.observe)
			if err != nil {
				t.Fatal(err)
			}
			e := pressure.Evictor{Monitor: monitor, Pods: n, Images: n, Logger: slog.New(slog.DiscardHandler)}
			e.Notify = func(_, reason, _ string) { explained += strings.Count(reason, "EvictionSkipped") }
			e.CheckWrites = func(context.Context) error {
				if time.Since(start) < n.writableAfter {
					return errors.New("disk is full")
				}
				return nil
			}
			ctx, cancel := context.WithTimeout(t.Context(), 4*time.Minute)
			defer cancel()
			_ = e.Run(ctx)
			if got := strings.Join(n.evicted, " "); got != c.want || (got == "" && explained != 1) {
				t.Errorf("%s: evicted %q, want %q; %d explanations", name, got, c.want, explained)
			}
		})
	}
}
