package controllermanager_test

import (
	"fmt"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/sdk"
)

// held is a pod that somebody wants to see the end of, as Jobs do.
func held(name, node string) *corev1.Pod {
	pod := tolerant(name, "k", 0)
	pod.Spec.NodeName, pod.Finalizers = node, []string{"example.com/hold"}
	return pod
}

// failed says whether the pod was told to go and to have failed, and why.
func (w *world) failed(name string) (ok bool, reason string) {
	pod := get[*corev1.Pod](w, name)
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.DisruptionTarget {
			reason = c.Reason
		}
	}
	return pod.Status.Phase == corev1.PodFailed && pod.DeletionTimestamp != nil && *pod.DeletionGracePeriodSeconds == 0, reason
}

// Whoever waits for the end of a pod learns of it, also when no node can tell. The leader
// changes meanwhile.
func TestAbandonedPodsFail(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		w.node(1).become(silent) // The node may answer one probe first, and is then Ready for a few seconds.
		create(w, held("orphan", "ghost"))
		waiting := held("waiting", "")
		waiting.Spec.NodeSelector = map[string]string{"matches": "no-node"}
		create(w, waiting)
		create(w, held("stuck", "n1"))
		w.within(45*time.Second, "the pod of no node fails", func() bool {
			ok, reason := w.failed("orphan")
			return ok && reason == "DeletionByPodGC"
		})
		stop()
		change(w, "n1", func(n *corev1.Node) { n.Spec.Unschedulable = true })
		remove[*corev1.Pod](w, "default", "waiting")
		remove[*corev1.Pod](w, "default", "stuck")
		_, stop = w.manage("b")
		defer stop()
		w.within(time.Minute, "the pod that never had a node fails", func() bool { ok, _ := w.failed("waiting"); return ok })
		time.Sleep(10 * time.Minute)
		if ok, _ := w.failed("stuck"); ok {
			t.Fatal("a pod failed though its node may come back")
		}
		change(w, "n1", func(n *corev1.Node) {
			n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: corev1.TaintNodeOutOfService, Effect: corev1.TaintEffectNoExecute})
		})
		w.within(10*time.Second, "the pod of the node out of service fails", func() bool { ok, _ := w.failed("stuck"); return ok })
	})
}

// An agent whose Node somebody deletes registers it again, and has its pods still.
func TestPodsStayWhenTheirNodeIsBack(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		w.within(10*time.Second, "the node is ready", func() bool { return w.readiness("n1") == corev1.ConditionTrue })
		pod := create(w, tolerant("p", "", 1e6))
		for range 2 {
			time.Sleep(time.Minute)
			node := get[*corev1.Node](w, "n1")
			remove[*corev1.Node](w, "", "n1")
			time.Sleep(35 * time.Second)
			node.ObjectMeta = metav1.ObjectMeta{Name: "n1"}
			create(w, node)
		}
		time.Sleep(time.Minute)
		if now := get[*corev1.Pod](w, "p"); now.UID != pod.UID || now.DeletionTimestamp != nil {
			t.Errorf("the pod went with its Node: %+v", now.ObjectMeta)
		}
	})
}

func TestOldestTerminatedPodsAreDeleted(t *testing.T) {
	inWorld(t, func(w *world) {
		w.keepEnded = 5
		_, stop := w.manage("a")
		defer stop()
		w.node(1).become(silent)
		for i := range 12 {
			pod := create(w, tolerant(fmt.Sprintf("p%02d", i), "node.kubernetes.io/unreachable", 1e6))
			pod.Status = corev1.PodStatus{Phase: corev1.PodSucceeded, StartTime: &metav1.Time{Time: time.Now()}}
			if _, err := sdk.UpdateStatus(w.ctx, w.client, pod); err != nil {
				t.Fatal(err)
			}
			time.Sleep(time.Second)
		}
		w.within(time.Minute, "five are left", func() bool { return len(list[*corev1.Pod](w)) == 5 })
		if !exists[*corev1.Pod](w, "p07") || exists[*corev1.Pod](w, "p06") {
			t.Error("not the oldest ones went")
		}
	})
}

func TestRejectedPodsOfAReplicaSetExpire(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		set := &appsv1.ReplicaSet{Namespace: "default", Name: "web"}
		set.Spec = appsv1.ReplicaSetSpec{Replicas: new(int32(0)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "replica"}}}
		set.Spec.Template = corev1.PodTemplateSpec{Labels: set.Spec.Selector.MatchLabels, Spec: tolerant("", "k", 0).Spec}
		owner := metav1.NewControllerRef(create(w, set), appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))
		for name, owners := range map[string][]metav1.OwnerReference{"replica": {*owner}, "bare": nil} {
			pod := create(w, tolerant(name, "k", 0))
			pod.Status = corev1.PodStatus{Phase: corev1.PodFailed, Reason: "SysctlForbidden"}
			if _, err := sdk.UpdateStatus(w.ctx, w.client, pod); err != nil {
				t.Fatal(err)
			}
			change(w, name, func(p *corev1.Pod) { p.OwnerReferences, p.Labels = owners, map[string]string{"app": name} })
		}
		time.Sleep(9 * time.Minute)
		if !exists[*corev1.Pod](w, "replica") {
			t.Fatal("the pod was deleted while it still delayed its replacements")
		}
		w.within(2*time.Minute, "the replica is deleted", func() bool { return !exists[*corev1.Pod](w, "replica") })
		if !exists[*corev1.Pod](w, "bare") {
			t.Error("a pod without a controller was deleted")
		}
	})
}
