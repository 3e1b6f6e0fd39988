package pod_test

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"

	"github.com/musterhq/muster/agent/device"
)

const gpu = "example.com/gpu"

// gpus provides a device to each pod that requests one.
type gpus struct {
	mu                     sync.Mutex
	held                   map[string]bool
	hung                   bool
	prepareErr, releaseErr error
	health                 corev1.ResourceHealthStatus
	edits                  int
}

func (g *gpus) with(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	change()
}

func (g *gpus) Provides(_ *corev1.Pod, name corev1.ResourceName) bool { return name == gpu }

func (g *gpus) Prepare(ctx context.Context, pod *corev1.Pod) (err error) {
	if _, ok := pod.Spec.Containers[0].Resources.Requests[gpu]; !ok {
		return nil
	}
	if g.hung {
		<-ctx.Done()
		return &device.Error{Reason: "Interrupted", Final: true}
	}
	g.with(func() { g.held[string(pod.UID)], err = true, g.prepareErr })
	return err
}

func (g *gpus) Edits(context.Context, *corev1.Pod, *corev1.Container) ([]device.Edits, error) {
	g.with(func() { g.edits++ })
	return nil, nil
}

func (g *gpus) Health(pod *corev1.Pod, _ *corev1.Container) (out []corev1.ResourceStatus) {
	g.with(func() {
		if g.held[string(pod.UID)] {
			out = []corev1.ResourceStatus{{Name: gpu, Resources: []corev1.ResourceHealth{{ResourceID: "0", Health: g.health}}}}
		}
	})
	return out
}

func (g *gpus) Release(_ context.Context, uid string) (err error) {
	g.with(func() {
		if err = g.releaseErr; err == nil {
			delete(g.held, uid)
		}
	})
	return err
}

func (g *gpus) Pods() (uids []string) {
	g.with(func() { uids = slices.Collect(maps.Keys(g.held)) })
	return uids
}

// withGPUs runs a test on a node whose Node does not list its GPUs as allocatable yet.
func withGPUs(t *testing.T, g *gpus, test func(t *testing.T, r *rig)) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		if g.held == nil {
			g.held = map[string]bool{}
		}
		r.end()
		r.devices = []device.Provider{g}
		r.node.Store(&corev1.Node{Status: corev1.NodeStatus{Allocatable: corev1.ResourceList{gpu: resource.MustParse("0")}}})
		r.start()
		test(t, r)
		r.after(time.Minute)
		if len(g.Pods()) > 0 {
			t.Errorf("the pods %v still have devices", g.Pods())
		}
	})
}

func TestAPodWaitsForItsDevicesAndReportsTheirHealth(t *testing.T) {
	g := &gpus{prepareErr: &device.Error{Reason: "Waiting", Message: "for the plugin"}}
	withGPUs(t, g, func(t *testing.T, r *rig) {
		r.apply(requesting("web", gpu, "1"))
		r.after(time.Minute)
		if r.pod("web").Status.Phase != corev1.PodPending || r.cluster.countEvents("Waiting: for the plugin") == 0 {
			t.Errorf("status %+v, events %q", r.pod("web").Status, r.cluster.events)
		}
		for _, health := range []corev1.ResourceHealthStatus{corev1.ResourceHealthStatusHealthy, corev1.ResourceHealthStatusUnhealthy} {
			g.with(func() { g.prepareErr, g.health = nil, health })
			r.manager.Resync("uid-web")
			r.after(0)
			if s := r.main("web"); s.State.Running == nil || g.edits != 1 || len(s.AllocatedResourcesStatus) != 1 || s.AllocatedResourcesStatus[0].Resources[0].Health != health {
				t.Errorf("status %+v after %d edits, want %s", s, g.edits, health)
			}
		}
		r.cluster.remove("web", 30)
	})
}

func TestAFinalDeviceErrorFailsThePod(t *testing.T) {
	g := &gpus{}
	withGPUs(t, g, func(t *testing.T, r *rig) {
		r.apply(requesting("old", gpu, "1"))
		r.end()
		r.runtime.Reboot()
		g.prepareErr = &device.Error{Reason: "UnexpectedAdmissionError", Message: "no devices", Final: true}
		r.start()
		r.apply(requesting("new", gpu, "1"))
		r.after(time.Minute)
		for _, name := range []string{"old", "new"} {
			if s := r.pod(name).Status; s.Phase != corev1.PodFailed || s.Reason != "UnexpectedAdmissionError" || s.Message != "Pod was rejected: no devices" {
				t.Errorf("%s has the status %+v", name, s)
			}
		}
	})
}

func TestAPodTerminatesOnlyAfterItsDevicesAreReleased(t *testing.T) {
	g := &gpus{releaseErr: &device.Error{Reason: "Stuck", Message: "no driver"}}
	withGPUs(t, g, func(t *testing.T, r *rig) {
		r.apply(with(requesting("job", gpu, "1"), func(p *corev1.Pod) {
			p.Spec.RestartPolicy, p.Spec.Containers[0].Command = corev1.RestartPolicyNever, []string{"exit", "0"}
		}))
		r.apply(requesting("web", gpu, "1"))
		r.cluster.remove("web", 30)
		r.after(time.Minute)
		for _, name := range []string{"job", "web"} {
			if p := r.pod(name); !device.Active(p) || r.main(name).State.Terminated == nil || r.cluster.countEvents("Stuck: no driver") == 0 {
				t.Errorf("%s has the status %+v", name, p.Status)
			}
		}
		g.with(func() { g.releaseErr = nil })
		r.after(time.Minute)
		if r.pod("job").Status.Phase != corev1.PodSucceeded || r.cluster.get("web") != nil {
			t.Errorf("job is %s, and web is %v", r.pod("job").Status.Phase, r.cluster.get("web"))
		}
	})
}

func TestAHungPluginBlocksNoOtherPod(t *testing.T) {
	withGPUs(t, &gpus{hung: true}, func(t *testing.T, r *rig) {
		r.apply(requesting("stuck", gpu, "1"))
		r.apply(simple("web", "serve"))
		r.admitted("web", "")
		r.cluster.remove("stuck", 30)
		r.after(time.Second)
		if r.cluster.get("stuck") != nil || r.cluster.countEvents("Interrupted") > 0 {
			t.Errorf("stuck is %v, events %q", r.cluster.get("stuck"), r.cluster.events)
		}
	})
}

func TestTheDevicesOfOrphansAreReleased(t *testing.T) {
	withGPUs(t, &gpus{held: map[string]bool{"uid-gone": true}}, func(*testing.T, *rig) {})
}

func TestAForceDeletedPodReleasesItsDevicesEvenIfItsCleanupFails(t *testing.T) {
	g := &gpus{}
	withGPUs(t, g, func(t *testing.T, r *rig) {
		r.apply(requesting("web", gpu, "1"))
		r.cluster.panics = map[string]int{"Detach uid-web": 6}
		r.manager.Remove("uid-web")
		r.after(10 * time.Second)
		if len(g.Pods()) > 0 {
			t.Error("the pod still has its device")
		}
	})
}
