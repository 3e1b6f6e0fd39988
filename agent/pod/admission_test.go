package pod_test

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/yaml"
)

func TestPodWithAForbiddenSysctlFails(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		setting := func(p *corev1.Pod) {
			p.Spec.SecurityContext = &corev1.PodSecurityContext{Sysctls: []corev1.Sysctl{{Name: "kernel.msgmax", Value: "1"}}}
		}
		r.apply(with(simple("web", "serve"), setting))
		s := r.pod("web").Status
		words := `forbidden sysctl: "kernel.msgmax" not allowlisted`
		if s.Phase != corev1.PodFailed || s.Reason != "SysctlForbidden" || s.Message != "Pod was rejected: "+words || len(s.ContainerStatuses) > 0 {
			t.Errorf("status %+v", s)
		}
		if n := r.cluster.countEvents("SysctlForbidden: " + words); n != 1 {
			t.Errorf("told %d times, want 1", n)
		}
		r.end()
		r.start()
		r.after(0)
		if _, err := r.runtime.Pod(t.Context(), "uid-web"); err == nil || r.pod("web").Status.Phase != corev1.PodFailed {
			t.Errorf("after a restart of the agent: %v, %+v", err, r.pod("web").Status)
		}
	})
}

func TestPodThatNeedsAppArmorIsRejectedWithoutIt(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		asking := func(kind corev1.AppArmorProfileType) func(*corev1.Pod) {
			return func(p *corev1.Pod) {
				p.Spec.Containers[0].SecurityContext = &corev1.SecurityContext{AppArmorProfile: &corev1.AppArmorProfile{Type: kind}}
			}
		}
		r.apply(with(simple("confined", "serve"), asking(corev1.AppArmorProfileTypeRuntimeDefault)))
		r.apply(with(simple("free", "serve"), asking(corev1.AppArmorProfileTypeUnconfined)))
		if s := r.pod("confined").Status; s.Phase != corev1.PodFailed || s.Reason != "AppArmor" ||
			s.Message != "Pod was rejected: Cannot enforce AppArmor: AppArmor is not enabled on the host" {
			t.Errorf("status %+v", s)
		}
		if s := r.pod("free").Status; s.Phase != corev1.PodRunning {
			t.Errorf("status %+v", s)
		}
	})
}

func TestNodePressureRejectsOnlyNewPods(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(simple("old", "serve"))
		words := "The node had condition: [DiskPressure]. "
		r.rejectReason.Store(&words)
		r.apply(simple("new", "serve"))
		r.apply(with(simple("critical", "serve"), func(p *corev1.Pod) { p.Spec.Priority = new(int32(2_000_001_000)) }))
		r.after(2 * time.Minute)
		if s := r.pod("new").Status; s.Phase != corev1.PodFailed || s.Reason != "Evicted" || s.Message != "Pod was rejected: "+words {
			t.Errorf("status %+v", s)
		}
		r.end()
		r.start()
		r.after(time.Minute)
		for _, name := range []string{"old", "critical"} {
			if s := r.pod(name).Status; s.Phase != corev1.PodRunning {
				t.Errorf("%s: %+v", name, s)
			}
		}
	})
}

// A pod with a nodeName has bypassed the scheduler's check.
func TestPodIsRejectedIfItsHostPortIsInUse(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		port := func(ip string, protocol corev1.Protocol) func(*corev1.Pod) {
			return func(p *corev1.Pod) {
				p.Spec.Containers[0].Ports = []corev1.ContainerPort{{ContainerPort: 80, HostPort: 8080, HostIP: ip, Protocol: protocol}}
			}
		}
		r.apply(with(simple("first", "serve"), port("", "")))
		r.apply(with(simple("second", "serve"), port("192.0.2.1", corev1.ProtocolTCP)))
		r.apply(with(simple("udp", "serve"), port("", corev1.ProtocolUDP)))
		words := "Pod was rejected: Predicate NodePorts failed: node(s) didn't have free ports for the requested pod ports"
		if s := r.pod("second").Status; s.Phase != corev1.PodFailed || s.Reason != "NodePorts" || s.Message != words {
			t.Errorf("status %+v", s)
		}
		r.end()
		r.start()
		r.after(time.Minute)
		for _, name := range []string{"first", "udp"} {
			if s := r.pod(name).Status; s.Phase != corev1.PodRunning {
				t.Errorf("%s: %+v", name, s)
			}
		}
	})
}

func requesting(name string, resourceName corev1.ResourceName, amount string) *corev1.Pod {
	return with(simple(name, "serve"), func(p *corev1.Pod) {
		p.Spec.Containers[0].Resources.Requests = corev1.ResourceList{resourceName: resource.MustParse(amount)}
	})
}

// admitted checks that a pod runs if want is empty, and otherwise its reason for being rejected.
func (r *rig) admitted(name, want string) {
	r.t.Helper()
	if s := r.pod(name).Status; s.Reason != want || (s.Phase == corev1.PodRunning) != (want == "") {
		r.t.Errorf("%s is %s, %q: %s; want the reason %q", name, s.Phase, s.Reason, s.Message, want)
	}
}

func TestAdmissionRepeatsTheSchedulersChecks(t *testing.T) {
	patched := func(text string) *corev1.Pod {
		p := simple("new", "serve")
		if err := yaml.UnmarshalStrict([]byte(text), p); err != nil {
			t.Fatal(err)
		}
		return p
	}
	for name, tc := range map[string]struct {
		pod  *corev1.Pod
		want string
	}{
		"the remaining CPU":    {requesting("new", "cpu", "1"), ""},
		"CPU":                  {requesting("new", "cpu", "1001m"), "OutOfcpu"},
		"memory":               {requesting("new", "memory", "100Ti"), "OutOfmemory"},
		"huge pages":           {requesting("new", "hugepages-2Mi", "2Mi"), "OutOfhugepages-2Mi"},
		"an extended resource": {requesting("new", "example.com/dongle", "2"), "OutOfexample.com/dongle"},
		"an unlisted resource": {requesting("new", "example.com/licence", "2"), ""},
		"a label":              {patched(`spec: {nodeSelector: {disk: ssd}}`), ""},
		"another label":        {patched(`spec: {nodeSelector: {disk: hdd}}`), "NodeAffinity"},
		"another OS":           {patched(`spec: {os: {name: windows}}`), "PodOSNotSupported"},
		"another OS label":     {patched(`metadata: {labels: {kubernetes.io/os: windows}}`), "PodOSSelectorNodeLabelDoesNotMatch"},
		"a critical pod":       {with(requesting("new", "cpu", "4"), func(p *corev1.Pod) { p.Spec.Priority = new(int32(2_000_000_000)) }), ""},
		"a huge critical pod":  {with(requesting("new", "cpu", "5"), func(p *corev1.Pod) { p.Spec.Priority = new(int32(2_000_000_000)) }), "OutOfcpu"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, busybox, func(t *testing.T, r *rig) {
				dongle := corev1.NodeStatus{Allocatable: corev1.ResourceList{"example.com/dongle": resource.MustParse("1")}}
				r.cachedNode.Store(&corev1.Node{Status: dongle}) // The label is new.
				r.node.Store(&corev1.Node{Labels: map[string]string{"disk": "ssd"}, Status: dongle})
				r.apply(requesting("old", "cpu", "3"))
				r.apply(tc.pod)
				r.admitted("new", tc.want)
				r.admitted("old", "")
			})
		})
	}
}

func TestOnlyNoExecuteTaintsReject(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.node.Store(&corev1.Node{Spec: corev1.NodeSpec{Taints: []corev1.Taint{
			{Key: "a", Effect: corev1.TaintEffectNoSchedule}, {Key: "b", Effect: corev1.TaintEffectNoExecute},
		}}})
		r.apply(simple("plain", "serve"))
		r.apply(with(simple("tolerant", "serve"), func(p *corev1.Pod) { p.Spec.Tolerations = []corev1.Toleration{{Key: "b"}} }))
		r.admitted("plain", "TaintToleration")
		r.admitted("tolerant", "")
	})
}

// Pods that arrive together are admitted in their order, and a rejected pod takes nothing.
func TestAdmissionOrder(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.cluster.put(requesting("huge", "cpu", "100"))
		for i := range 8 {
			r.cluster.put(requesting(fmt.Sprint("p", i), "cpu", "1"))
		}
		r.after(0)
		for i := range 4 {
			r.admitted(fmt.Sprint("p", i), "")
			r.admitted(fmt.Sprint("p", i+4), "OutOfcpu")
		}
		if got, want := r.pod("p7").Status.Message, "Pod was rejected: Node didn't have enough resource: cpu, requested: 1000, used: 4000, capacity: 4000"; got != want {
			t.Errorf("%q, want %q", got, want)
		}
	})
}

// The scheduler reuses the resources of a force-deleted pod while its containers still terminate.
func TestForceDeletedPodDoesNotCountInAdmission(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.apply(with(requesting("old", "cpu", "4"), func(p *corev1.Pod) { p.Spec.Containers[0].Command = []string{"ignore-term"} }))
		if err := r.cluster.Delete(t.Context(), r.pod("old")); err != nil {
			t.Fatal(err)
		}
		r.apply(requesting("new", "cpu", "4"))
		r.admitted("new", "")
	})
}

// The scheduler immediately reuses what a resize takes from a pod without containers. That pod's
// worker may still be waiting for an image.
func TestPodThatShrinksDuringAPull(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.runtime.SetPullTime(time.Minute)
		r.apply(sized(simple("old", "serve"), "3", "1Gi"))
		r.resize("old", "1", "1Gi")
		r.apply(requesting("new", "cpu", "3"))
		r.after(3 * time.Minute)
		r.admitted("new", "")
		r.has("old", "1", "1Gi")
	})
}

// Pods that have started survive a restart of the agent and a reboot, although they no longer fit.
func TestStartedPodsAreNotEvaluatedAgain(t *testing.T) {
	inBubble(t, busybox, func(t *testing.T, r *rig) {
		r.node.Store(&corev1.Node{Labels: map[string]string{"disk": "ssd"}})
		r.apply(with(requesting("a", "cpu", "2"), func(p *corev1.Pod) { p.Spec.NodeSelector = map[string]string{"disk": "ssd"} }))
		r.apply(requesting("b", "cpu", "2"))
		r.node.Store(nil)
		for i, reboot := range []bool{false, true} {
			r.end()
			if reboot {
				r.runtime.Reboot()
			}
			r.allocatable = corev1.ResourceList{corev1.ResourceCPU: resource.MustParse("1"), corev1.ResourcePods: resource.MustParse("2")}
			r.start()
			r.apply(simple(fmt.Sprint("new", i), "serve"))
			r.after(time.Minute)
			r.admitted("a", "")
			r.admitted("b", "")
			r.admitted(fmt.Sprint("new", i), "OutOfpods")
		}
	})
}
