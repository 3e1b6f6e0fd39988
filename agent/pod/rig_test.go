package pod_test

import (
	"cmp"
	"context"
	"net/netip"
	"os"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/agent/device"
	"github.com/musterhq/muster/agent/logs"
	"github.com/musterhq/muster/agent/pod"
	"github.com/musterhq/muster/agent/runtime/fake"
	"github.com/musterhq/muster/agent/volume"
	"github.com/musterhq/muster/agent/volume/kubeletdir"
	"github.com/musterhq/muster/internal/model/finding"
)

// rig is a node with a fake runtime and an in-memory cluster.
type rig struct {
	t            *testing.T
	runtime      *fake.Runtime
	dir          string
	cluster      *cluster
	manager      *pod.Manager
	lost         atomic.Bool                // the Node is NotReady
	rejectReason atomic.Pointer[string]     // why the node rejects new pods
	nodeIP6      atomic.Pointer[netip.Addr] // the node's second IP, or nil
	metrics      *pod.Metrics
	devices      []device.Provider
	// node is the Node in the cluster, and cachedNode an older one that the agent's cache may have.
	node, cachedNode atomic.Pointer[corev1.Node]
	// keepLogs, kubeletPods and allocatable take effect when the agent starts.
	keepLogs    func(p logs.Pod, container string, attempt int)
	kubeletPods string
	allocatable corev1.ResourceList
	traps       traps
	stop        context.CancelFunc
	done        chan error
}

func newRig(t *testing.T, images ...string) *rig {
	r := &rig{t: t, runtime: fake.New(images...), dir: t.TempDir(), cluster: &cluster{
		pods: map[string]*corev1.Pod{}, maps: map[string]*corev1.ConfigMap{}, secrets: map[string]*corev1.Secret{},
		addresses: map[string]netip.Addr{}, panics: map[string]int{}, disks: disks{}, findings: map[string][]finding.Finding{},
	}}
	r.allocatable = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("4"), corev1.ResourceMemory: resource.MustParse("8Gi")}
	r.start()
	return r
}

// start runs a new manager. After end, that is an agent restart.
func (r *rig) start() {
	ctx, cancel := context.WithCancel(context.Background())
	r.manager = pod.New(r.config())
	r.cluster.manager = r.manager
	for _, p := range r.cluster.all() {
		r.manager.Set(p)
	}
	r.manager.Synced()
	r.stop, r.done = cancel, make(chan error, 1)
	go func() { r.done <- r.manager.Run(ctx) }()
}

func (r *rig) nodeIPs() []netip.Addr {
	out := []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	if second := r.nodeIP6.Load(); second != nil {
		out = append(out, *second)
	}
	return out
}

func (r *rig) getNode(_ context.Context, cached bool) (*corev1.Node, error) {
	if n := r.cachedNode.Load(); cached && n != nil {
		return n, nil
	}
	return cmp.Or(r.node.Load(), &corev1.Node{}), nil
}

func (r *rig) config() pod.Config {
	return pod.Config{
		NodeName: "n1", NodeIPs: r.nodeIPs,
		Dir: r.dir + "/pods", Logs: logs.Store{Dir: r.dir + "/logs", Public: r.dir + "/var/log", Keep: r.keepLogs}, CgroupParent: "/test", ClusterDomain: "cluster.local",
		ClusterDNS:  []netip.Addr{netip.MustParseAddr("10.96.0.10")},
		Allocatable: r.allocatable, Capacity: r.allocatable, Node: r.getNode, BackedUp: volume.BackedUp{Node: r.getNode},
		NodeReady:    func() bool { return !r.lost.Load() },
		AssignedPods: r.cluster.all, Trash: r.discard,
		RejectReason: func(*corev1.Pod) string { return ptr.Deref(r.rejectReason.Load(), "") },
		RuntimeName:  "fake", Runtime: r.runtime, Images: r.runtime, Network: r.cluster, API: r.cluster, Services: r.cluster, Events: r.cluster,
		Volumes: r.volumes(), KubeletPods: kubeletdir.Pods{Dir: r.kubeletPods}, Metrics: r.metrics, Devices: r.devices, NewTrap: r.traps.open,
	}
}

func (r *rig) end() {
	r.t.Helper()
	r.stop()
	if err := <-r.done; err != nil {
		r.t.Errorf("Run: %v", err)
	}
}

// after lets virtual time pass.
func (r *rig) after(d time.Duration) {
	synctest.Sleep(d)
}

func (r *rig) apply(p *corev1.Pod) {
	r.cluster.put(p)
	synctest.Wait()
}

func (r *rig) pod(name string) *corev1.Pod {
	r.t.Helper()
	p := r.cluster.get(name)
	if p == nil {
		r.t.Fatalf("pod %s is gone", name)
	}
	return p
}

// main is the status of the first container.
func (r *rig) main(name string) corev1.ContainerStatus {
	r.t.Helper()
	p := r.pod(name)
	if len(p.Status.ContainerStatuses) == 0 {
		r.t.Fatalf("pod %s has no container status: %+v", name, p.Status)
	}
	return p.Status.ContainerStatuses[0]
}

// containers counts the instances of a pod's last container.
func (r *rig) containers(name string) int {
	r.t.Helper()
	p, err := r.runtime.Pod(r.t.Context(), "uid-"+name)
	if err != nil || len(p.Containers) == 0 {
		r.t.Fatalf("pod %s has %+v, %v", name, p, err)
	}
	return p.Containers[len(p.Containers)-1].Attempt + 1
}

func simple(name string, command ...string) *corev1.Pod {
	return &corev1.Pod{
		Name: name, Namespace: "default", UID: types.UID("uid-" + name), Generation: 1,
		Spec: corev1.PodSpec{
			NodeName: "n1", RestartPolicy: corev1.RestartPolicyAlways,
			Containers: []corev1.Container{{Name: "main", Image: "busybox", Command: command, ImagePullPolicy: corev1.PullIfNotPresent}},
		},
	}
}

func with(p *corev1.Pod, change func(p *corev1.Pod)) *corev1.Pod {
	change(p)
	return p
}

// inBubble runs a test on a node in virtual time, and then stops the node. The bubble detects leaked goroutines.
func inBubble(t *testing.T, images []string, test func(t *testing.T, r *rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, images...)
		defer func() { r.end() }()
		synctest.Wait()
		test(t, r)
	})
}

var busybox = []string{"busybox", "other"}

func condition(p *corev1.Pod, t corev1.PodConditionType) *corev1.PodCondition {
	for i := range p.Status.Conditions {
		if p.Status.Conditions[i].Type == t {
			return &p.Status.Conditions[i]
		}
	}
	return nil
}

// empty checks that nothing of any pod is left.
func (r *rig) empty() {
	r.t.Helper()
	pods, err := r.runtime.Pods(r.t.Context())
	if err != nil || len(pods) != 0 {
		r.t.Errorf("runtime has %+v, %v", pods, err)
	}
	if len(r.cluster.addresses) != 0 {
		r.t.Errorf("addresses %v", r.cluster.addresses)
	}
	for _, dir := range []string{"/pods", "/logs"} {
		if entries, err := os.ReadDir(r.dir + dir); err == nil && len(entries) != 0 {
			r.t.Errorf("%s has %v", dir, entries)
		}
	}
}
