package scheduler_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/sdk"
)

func important(name, cpu string, priority int32) *corev1.Pod {
	p := pod(name, cpu)
	p.Spec.Priority = &priority
	return p
}

// end has a pod go, as the node says that it has ended.
func (f *fixture) end(name string) {
	f.Helper()
	if err := sdk.Delete[*corev1.Pod](f.Context(), f.client, "default", name, sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))}); err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) patchNode(name, patch string) {
	f.Helper()
	if _, err := sdk.Patch[*corev1.Node](f.Context(), f.client, "", name, "", types.MergePatchType, []byte(patch)); err != nil {
		f.Fatal(err)
	}
}

// waits checks for which node a pod waits.
func (f *fixture) waits(name, node string) {
	f.Helper()
	time.Sleep(time.Second)
	if p := f.pod(name); p.Status.NominatedNodeName != node || p.Spec.NodeName != "" {
		f.Errorf("%s waits for %q and is on %q, want it to wait for %q", name, p.Status.NominatedNodeName, p.Spec.NodeName, node)
	}
}

// A node that is closed while pods end there for another one is no place for it any more: their
// end may take long, and helps nobody.
func TestPreemptsElsewhereIfTheNodeIsClosed(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"), node("b", "4"))
		create(f, pod("one", "2"), pod("two", "2"), pod("three", "2"), pod("four", "2"))
		f.start("a")
		create(f, important("p", "4", 10))
		f.waits("p", "a")
		f.patchNode("a", `{"spec":{"unschedulable":true}}`)
		f.waits("p", "b")
	})
}

// Room that is kept for a pod goes to a more important one, and the first looks for another node.
func TestPreemptsElsewhereIfDisplaced(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"), node("b", "4"))
		create(f, pod("one", "4"), pod("two", "4"))
		f.start("a")
		create(f, important("p", "4", 5))
		f.waits("p", "a")
		create(f, important("q", "4", 10))
		f.waits("q", "a")
		f.waits("p", "b")
	})
}

// Pods have ended for another one, but somebody else is there now.
func TestPreemptsAgainIfTheCapacityIsTaken(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"), node("b", "4"))
		create(f, pod("one", "4"), pod("two", "4"))
		f.start("a")
		create(f, important("p", "4", 5))
		f.waits("p", "a")
		taken := important("taken", "4", 20)
		taken.Spec.NodeName = "a"
		create(f, taken)
		for _, name := range []string{"one", "two"} {
			if f.pod(name).Spec.NodeName == "a" {
				f.end(name)
			}
		}
		f.waits("p", "b")
	})
}

// A pod that moves on to another node gives up the room that was kept for it on the first.
func TestNominationMovesToAnotherNode(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"), node("b", "4"))
		create(f, pod("one", "2"), pod("two", "4"))
		f.start("a")
		on := f.pod("one").Spec.NodeName
		other := f.pod("two").Spec.NodeName
		create(f, important("p", "3", 10))
		f.waits("p", on)
		late := pod("late", "1")
		late.Spec.Tolerations = []corev1.Toleration{{Key: "k", Operator: corev1.TolerationOpExists}}
		create(f, late)
		f.waits("late", "")
		f.patchNode(on, `{"spec":{"taints":[{"key":"k","effect":"NoSchedule"}]}}`)
		f.waits("p", other)
		if got := f.pod("late").Spec.NodeName; got != on {
			f.Errorf("the pod that may run there is on %q", got)
		}
	})
}

// A pod whose company kept others out of a whole zone has gone: these may run on another of its
// nodes.
func TestPodsAreWokenWhenAntiAffinityEnds(t *testing.T) {
	inBubble(t, func(f *fixture) {
		small, large := node("small", "1"), node("large", "4")
		small.Labels["zone"], large.Labels["zone"] = "z", "z"
		create(f, small, large)
		loner := pod("loner", "1")
		loner.Labels = nil
		loner.Spec.NodeSelector = map[string]string{"name": "small"}
		loner.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{
			TopologyKey: "zone", LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}}}}}
		create(f, loner)
		f.start("a")
		create(f, pod("web", "2"))
		f.waits("web", "")
		f.end("loner")
		time.Sleep(time.Second)
		if got := f.pod("web").Spec.NodeName; got != "large" {
			f.Errorf("the pod that was kept away is on %q", got)
		}
	})
}

// A more important pod is tried again when a node opens that is full of others.
func TestPreemptsWhenANodeOpens(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"))
		create(f, pod("one", "4"))
		f.start("a")
		f.patchNode("a", `{"spec":{"unschedulable":true}}`)
		time.Sleep(time.Second)
		create(f, important("p", "4", 5))
		f.waits("p", "")
		f.patchNode("a", `{"spec":{"unschedulable":false}}`)
		f.waits("p", "a")
	})
}
