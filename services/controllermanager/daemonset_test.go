package controllermanager_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// logging is a daemon set as the server's defaults complete it.
func logging(image string) *appsv1.DaemonSet {
	template := web(0, image).Spec.Template
	template.Labels = map[string]string{"app": "log"}
	return &appsv1.DaemonSet{
		Namespace: "default", Name: "log",
		Spec: appsv1.DaemonSetSpec{
			Selector: &metav1.LabelSelector{MatchLabels: template.Labels}, Template: template, RevisionHistoryLimit: new(int32(2)),
			UpdateStrategy: appsv1.DaemonSetUpdateStrategy{Type: appsv1.RollingUpdateDaemonSetStrategyType, RollingUpdate: &appsv1.RollingUpdateDaemonSet{
				MaxUnavailable: new(intstr.FromInt32(1)), MaxSurge: new(intstr.FromInt32(0))}},
		},
	}
}

// onAll says whether the set is rolled out on so many nodes, as kubectl rollout status
// judges it, and each has one pod of the image.
func (w *world) onAll(nodes int, image string) func() bool {
	return func() bool {
		set := get[*appsv1.DaemonSet](w, "log")
		st, n := set.Status, int32(nodes)
		if st.ObservedGeneration != set.Generation || st.DesiredNumberScheduled != n || st.UpdatedNumberScheduled != n || st.NumberAvailable != n || st.NumberMisscheduled != 0 {
			return false
		}
		on := map[string]bool{}
		for _, pod := range list[*corev1.Pod](w) {
			if pod.Spec.Containers[0].Image != image {
				return false
			}
			on[pod.Spec.NodeName] = true
		}
		return len(on) == nodes && len(list[*corev1.Pod](w)) == nodes
	}
}

func (w *world) roll(image string) {
	change(w, "log", func(set *appsv1.DaemonSet) { set.Spec.Template.Spec.Containers[0].Image = image })
}

// revisions are the numbers of the set's revisions, in order.
func (w *world) revisions() []int64 {
	var out []int64
	for _, r := range list[*appsv1.ControllerRevision](w) {
		out = append(out, r.Revision)
	}
	slices.Sort(out)
	return out
}

func TestDaemonSetRunsOnAllNodes(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		w.node(2)
		create(w, logging("v1"))
		w.within(10*time.Second, "two pods", w.onAll(2, "v1"))
		for _, pod := range list[*corev1.Pod](w) {
			for _, toleration := range pod.Spec.Tolerations {
				if toleration.TolerationSeconds != nil {
					t.Errorf("pod %s leaves a failed node: %+v", pod.Name, toleration)
				}
			}
			if !strings.HasPrefix(pod.Name, "log-") || pod.GenerateName != "log-" || len(pod.Spec.Tolerations) != 6 {
				t.Errorf("pod %s, generated from %q, tolerates %+v", pod.Name, pod.GenerateName, pod.Spec.Tolerations)
			}
		}
		w.node(3)
		w.within(10*time.Second, "a third pod", w.onAll(3, "v1"))
		change(w, "n1", func(n *corev1.Node) {
			n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: "a", Effect: corev1.TaintEffectNoExecute})
		})
		w.within(10*time.Second, "no pod on the tainted node", w.onAll(2, "v1"))
		change(w, "n1", func(n *corev1.Node) { n.Spec.Taints = nil })
		w.within(10*time.Second, "three again", w.onAll(3, "v1"))
		if err := sdk.Delete[*corev1.Node](w.ctx, w.client, "", "n3", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		w.within(time.Minute, "two after a node went", w.onAll(2, "v1"))
	})
}

// The second controller manager finishes what the first one began, and no pod is made twice.
func TestDaemonSetRollsOutAndBack(t *testing.T) {
	inWorld(t, func(w *world) {
		first, stopFirst := w.manage("a")
		w.within(5*time.Second, "a leader", first.Leading)
		second, stop := w.manage("b")
		defer stop()
		for n := range 5 {
			w.node(n + 1)
		}
		// A pod for a node that is still tainted would be deleted, and made again.
		w.within(10*time.Second, "five nodes without taints", func() bool {
			nodes := list[*corev1.Node](w)
			return len(nodes) == 5 && !slices.ContainsFunc(nodes, func(n *corev1.Node) bool {
				return len(n.Spec.Taints) > 0 || w.readiness(n.Name) != corev1.ConditionTrue
			})
		})
		create(w, logging("v1"))
		w.within(10*time.Second, "five pods", w.onAll(5, "v1"))
		w.roll("v2")
		w.within(10*time.Second, "the rollout has begun", func() bool { return get[*appsv1.DaemonSet](w, "log").Status.UpdatedNumberScheduled == 2 })
		stopFirst()
		w.within(10*time.Second, "the second leads", second.Leading)
		w.within(time.Minute, "the second image", w.onAll(5, "v2"))
		if got := w.revisions(); !slices.Equal(got, []int64{1, 2}) {
			t.Errorf("revisions %v after the second image", got)
		}
		w.roll("v1")
		w.within(time.Minute, "the first image again", w.onAll(5, "v1"))
		if got := w.revisions(); !slices.Equal(got, []int64{2, 3}) {
			t.Errorf("revisions %v after going back", got)
		}
		for _, image := range []string{"v3", "v4"} {
			w.roll(image)
			w.within(time.Minute, image, w.onAll(5, image))
		}
		w.within(time.Minute, "two old revisions are kept", func() bool { return slices.Equal(w.revisions(), []int64{3, 4, 5}) })
		created := 0
		for _, e := range list[*corev1.Event](w) {
			if e.Reason == "SuccessfulCreate" && e.InvolvedObject.Kind == "DaemonSet" {
				created += int(e.Count)
			}
		}
		if created != 25 {
			t.Errorf("%d pods were made for five rollouts on five nodes", created)
		}
	})
}

func TestDaemonSetAdoptsExistingObjects(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		w.node(2)
		create(w, logging("v1"))
		w.within(10*time.Second, "two pods", w.onAll(2, "v1"))
		before := list[*corev1.Pod](w)
		change(w, "log", func(set *appsv1.DaemonSet) { set.Finalizers = []string{metav1.FinalizerOrphanDependents} })
		if err := sdk.Delete[*appsv1.DaemonSet](w.ctx, w.client, "default", "log", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		w.within(10*time.Second, "orphans", func() bool { return len(list[*appsv1.DaemonSet](w)) == 0 })
		create(w, logging("v1"))
		w.within(10*time.Second, "the orphans are adopted", w.onAll(2, "v1"))
		for i, pod := range list[*corev1.Pod](w) {
			if pod.UID != before[i].UID || metav1.GetControllerOf(pod) == nil {
				t.Errorf("pod %s was made anew, or has no owner", pod.Name)
			}
		}
		if got := w.revisions(); !slices.Equal(got, []int64{1}) {
			t.Errorf("revisions %v", got)
		}
		for _, policy := range []metav1.DeletionPropagation{metav1.DeletePropagationForeground, metav1.DeletePropagationBackground} {
			if err := sdk.Delete[*appsv1.DaemonSet](w.ctx, w.client, "default", "log", sdk.DeleteOptions{Propagation: policy}); err != nil {
				t.Fatal(err)
			}
			w.within(time.Minute, "nothing left", func() bool {
				return len(list[*appsv1.DaemonSet](w))+len(list[*corev1.Pod](w))+len(list[*appsv1.ControllerRevision](w)) == 0
			})
			create(w, logging("v1"))
			w.within(10*time.Second, "two pods again", w.onAll(2, "v1"))
		}
	})
}

// generation is the server's count of the changes of a set's template; pods have it, too.
func generation(set *appsv1.DaemonSet, n string) *appsv1.DaemonSet {
	metav1.SetMetaDataAnnotation(&set.ObjectMeta, appsv1.DeprecatedTemplateGeneration, n)
	return set
}

// Adopted pods of the same template generation keep running, as in Kubernetes.
func TestAdoptedPodsOfTheSameGenerationStay(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		create(w, generation(logging("v1"), "1"))
		w.within(10*time.Second, "a pod", w.onAll(1, "v1"))
		change(w, "log", func(set *appsv1.DaemonSet) { set.Finalizers = []string{metav1.FinalizerOrphanDependents} })
		if err := sdk.Delete[*appsv1.DaemonSet](w.ctx, w.client, "default", "log", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		w.within(10*time.Second, "an orphan", func() bool { return len(list[*appsv1.DaemonSet](w)) == 0 })
		create(w, generation(logging("v2"), "1"))
		time.Sleep(time.Minute)
		if !w.onAll(1, "v1")() {
			t.Error("the adopted pod was replaced")
		}
		change(w, "log", func(set *appsv1.DaemonSet) { generation(set, "2") })
		w.within(10*time.Second, "another pod", w.onAll(1, "v2"))
	})
}

// Somebody may replace a revision by one with the same template, as Kubernetes' conformance
// suite does. The pods stay.
func TestRevisionsMayBeReplaced(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		create(w, generation(logging("v1"), "1"))
		w.within(10*time.Second, "a pod", w.onAll(1, "v1"))
		pod, revision := list[*corev1.Pod](w)[0], list[*appsv1.ControllerRevision](w)[0]
		again := revision.DeepCopy()
		again.ObjectMeta = metav1.ObjectMeta{Namespace: "default", Name: "again", OwnerReferences: revision.OwnerReferences, Labels: map[string]string{"app": "log", "controller-revision-hash": "again"}}
		again.Revision++
		create(w, again)
		time.Sleep(time.Minute)
		if got := w.revisions(); !slices.Equal(got, []int64{1, 2}) {
			t.Errorf("revisions %v", got)
		}
		if err := sdk.Delete[*appsv1.ControllerRevision](w.ctx, w.client, "default", revision.Name, sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if got := w.revisions(); !slices.Equal(got, []int64{2}) || !w.onAll(1, "v1")() || list[*corev1.Pod](w)[0].UID != pod.UID {
			t.Errorf("revisions %v, and the pod is another: %v", got, list[*corev1.Pod](w)[0].UID != pod.UID)
		}
		change(w, "log", func(set *appsv1.DaemonSet) { generation(set, "2").Spec.Template.Spec.Containers[0].Image = "v2" })
		w.within(10*time.Second, "another pod", w.onAll(1, "v2"))
		if got := w.revisions(); !slices.Equal(got, []int64{2, 3}) {
			t.Errorf("revisions %v after a change", got)
		}
	})
}

// A revision whose name is taken gets another one.
func TestDaemonSetRevisionsCollide(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		var refused atomic.Bool
		w.cluster.Fail(func(_ string, req any) error {
			created, ok := req.(*apiv1.CreateRequest)
			if !ok || !strings.HasSuffix(created.GetObject().GetTypeUrl(), "ControllerRevision") || refused.Swap(true) {
				return nil
			}
			r, err := sdk.Decode[*appsv1.ControllerRevision](created.GetObject())
			if err != nil {
				return err
			}
			stranger := &appsv1.ControllerRevision{Namespace: r.Namespace, Name: r.Name}
			stranger.Data.Raw = []byte("{}")
			if _, err := sdk.Create(w.ctx, w.client, stranger); err != nil {
				return err
			}
			return sdktest.Refuse(apierrors.NewAlreadyExists(appsv1.Resource("controllerrevisions"), r.Name))
		})
		create(w, logging("v1"))
		w.within(time.Minute, "a pod all the same", w.onAll(1, "v1"))
		if n := get[*appsv1.DaemonSet](w, "log").Status.CollisionCount; ptr.Deref(n, 0) != 1 {
			t.Errorf("collision count %v", n)
		}
	})
}

// A pod that fails again and again is replaced ever more slowly.
func TestFailedDaemonsAreReplacedWithBackoff(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		create(w, logging("bad")) // the node starts no such image
		failed := map[string]bool{}
		for begin := time.Now(); time.Since(begin) < time.Minute; time.Sleep(100 * time.Millisecond) {
			for _, pod := range list[*corev1.Pod](w) {
				if pod.Spec.NodeName != "" && pod.DeletionTimestamp != nil {
					_ = sdk.Delete[*corev1.Pod](w.ctx, w.client, pod.Namespace, pod.Name, sdk.DeleteOptions{GracePeriodSeconds: new(int64(0))})
				} else if pod.Spec.NodeName != "" && pod.Status.Phase != corev1.PodFailed {
					pod.Status.Phase = corev1.PodFailed
					_, _ = sdk.UpdateStatus(w.ctx, w.client, pod)
					failed[pod.Name] = true
				}
			}
		}
		// After 0, 1, 3, 7, 15 and 31 seconds, and what it takes to start.
		if n := len(failed); n < 5 || n > 8 {
			t.Errorf("%d pods failed within a minute", n)
		}
		w.within(time.Second, "the event", func() bool {
			return slices.ContainsFunc(list[*corev1.Event](w), func(e *corev1.Event) bool {
				return e.Reason == "FailedDaemonPod" && strings.HasSuffix(e.Message, " on node n1, will try to kill it")
			})
		})
	})
}
