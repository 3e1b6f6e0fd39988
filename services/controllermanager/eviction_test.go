package controllermanager_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
)

// tolerant is a pod on n1 that tolerates a taint of that key for so many seconds.
func tolerant(name, key string, seconds int64) *corev1.Pod {
	return &corev1.Pod{
		Namespace: "default", Name: name,
		Spec: corev1.PodSpec{NodeName: "n1", Containers: []corev1.Container{{Name: "main", Image: "v1"}},
			Tolerations: []corev1.Toleration{{Key: key, Operator: corev1.TolerationOpExists, TolerationSeconds: new(seconds)}}},
	}
}

func taint(w *world, keys ...string) {
	change(w, "n1", func(n *corev1.Node) {
		n.Spec.Taints = nil
		for _, key := range keys {
			n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: key, Effect: corev1.TaintEffectNoExecute})
		}
	})
}

func leaves(w *world, name string) func() bool {
	return func() bool {
		return !exists[*corev1.Pod](w, name) || get[*corev1.Pod](w, name).DeletionTimestamp != nil
	}
}

// kubectl's taints do not say when they were added: the tolerated time runs from when
// they were seen, whatever happens on the node meanwhile.
func TestTolerationRunsOutOnABusyNode(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		create(w, tolerant("short", "k", 60))
		create(w, tolerant("long", "k", 600))
		create(w, tolerant("none", "k", 0))
		time.Sleep(10 * time.Second)
		taint(w, "k")
		w.within(time.Second, "the one that tolerates for no time leaves", leaves(w, "none"))
		begun := time.Now()
		for time.Since(begun) < 50*time.Second {
			time.Sleep(5 * time.Second)
			change(w, "n1", func(n *corev1.Node) { n.Labels = map[string]string{"seen": time.Now().Format("05")} })
		}
		if leaves(w, "short")() {
			t.Fatal("it left too early")
		}
		w.within(15*time.Second, "the pod leaves after a minute", leaves(w, "short"))
		if leaves(w, "long")() {
			t.Error("the pod that tolerates ten minutes left after one")
		}
	})
}

// A taint that was removed and is set again is a new one.
func TestTaintThatIsSetAgainIsToleratedAnew(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		create(w, tolerant("p", "k", 60))
		taint(w, "k")
		time.Sleep(50 * time.Second)
		taint(w)
		time.Sleep(5 * time.Second)
		taint(w, "k")
		time.Sleep(50 * time.Second)
		if leaves(w, "p")() {
			t.Fatal("it left though the taint was away meanwhile")
		}
		w.within(15*time.Second, "the pod leaves", leaves(w, "p"))
	})
}

// As in Kubernetes, a new leader restarts the timers: it may have started before the nodes did.
func TestNewLeaderRestartsTolerations(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		time.Sleep(time.Second)
		_, stopNext := w.manage("b")
		defer stopNext()
		w.node(1)
		create(w, tolerant("p", "k", 60))
		time.Sleep(5 * time.Second)
		taint(w, "k")
		time.Sleep(40 * time.Second)
		stop()
		if took := w.within(70*time.Second, "the pod leaves", leaves(w, "p")); took < 60*time.Second {
			t.Errorf("evicted %v after the leader changed", took)
		}
	})
}

// A pod that comes to a node that has its taint for long may stay for as long as it says.
func TestLatePodIsTolerated(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		taint(w, "k")
		time.Sleep(time.Duration(randtest.Iterations(3, 60)) * time.Minute)
		create(w, tolerant("p", "k", 60))
		time.Sleep(50 * time.Second)
		if leaves(w, "p")() {
			t.Fatal("it left before its time")
		}
		w.within(15*time.Second, "the pod leaves", leaves(w, "p"))
	})
}

// A pod that is deleted on a lost node is marked even if it was never ready, so that no quota
// counts it.
func TestTerminatingPodOfALostNodeIsMarked(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1).become(silent)
		create(w, tolerant("p", "", 1e6))
		remove[*corev1.Pod](w, "default", "p")
		w.within(10*time.Second, "the condition", func() bool {
			conditions := get[*corev1.Pod](w, "p").Status.Conditions
			return len(conditions) == 1 && conditions[0].Reason == "NodeNotReady"
		})
	})
}

// The status of an evicted pod says why it is deleted, beside what it said before.
func TestEvictedPodHasDisruptionTarget(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		pod := tolerant("p", "k", 0)
		pod.Finalizers = []string{"example.com/hold"}
		create(w, pod)
		taint(w, "k")
		w.within(5*time.Second, "the pod leaves", leaves(w, "p"))
		conditions := map[corev1.PodConditionType]string{}
		for _, c := range get[*corev1.Pod](w, "p").Status.Conditions {
			conditions[c.Type] = c.Reason
		}
		if _, ready := conditions[corev1.PodReady]; !ready || conditions[corev1.DisruptionTarget] != "DeletionByTaintManager" {
			t.Errorf("its conditions: %v", conditions)
		}
	})
}

func TestUnreadyPodOfAnUnreachableNodeIsMarked(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		lost := w.node(1)
		w.node(2)
		w.within(5*time.Second, "two nodes", func() bool {
			return w.readiness("n1") == corev1.ConditionTrue && w.readiness("n2") == corev1.ConditionTrue
		})
		pod := tolerant("p", corev1.TaintNodeUnreachable, 3600)
		pod.Spec.Containers[0].Image = "bad"
		create(w, pod)
		pod = get[*corev1.Pod](w, "p")
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionFalse, Reason: "ContainersNotReady"}}
		if _, err := sdk.UpdateStatus(w.t.Context(), w.client, pod); err != nil {
			w.t.Fatal(err)
		}
		lost.become(silent)
		w.within(10*time.Second, "the pod is marked", func() bool { return podstate.MarkedLost(get[*corev1.Pod](w, "p")) })
	})
}

// A pod that was not ready when its node was lost is said to be lost as well, so that no quota
// counts it.
func TestEvictedPodOfALostNodeIsNotReady(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		lost := w.node(1)
		w.node(2)
		w.within(5*time.Second, "two nodes", func() bool {
			return w.readiness("n1") == corev1.ConditionTrue && w.readiness("n2") == corev1.ConditionTrue
		})
		pod := tolerant("p", corev1.TaintNodeUnreachable, 4)
		pod.Spec.Containers[0].Image = "bad"
		create(w, pod)
		lost.become(silent)
		w.within(40*time.Second, "the pod leaves", leaves(w, "p"))
		for _, c := range get[*corev1.Pod](w, "p").Status.Conditions {
			if c.Type == corev1.PodReady && c.Reason == "NodeNotReady" && c.Status == corev1.ConditionFalse {
				return
			}
		}
		t.Errorf("its conditions: %+v", get[*corev1.Pod](w, "p").Status.Conditions)
	})
}
