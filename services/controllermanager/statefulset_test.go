package controllermanager_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	apiv1 "github.com/musterhq/muster/proto/muster/api/v1"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/sdktest"
)

// database is a stateful set as the server's defaults complete it.
func database(replicas int32, image string) *appsv1.StatefulSet {
	template := web(0, image).Spec.Template
	template.Labels = map[string]string{"app": "db"}
	return &appsv1.StatefulSet{
		Namespace: "default", Name: "db",
		Spec: appsv1.StatefulSetSpec{
			Replicas: &replicas, ServiceName: "dbs", RevisionHistoryLimit: new(int32(2)),
			Selector: &metav1.LabelSelector{MatchLabels: template.Labels}, Template: template,
			PodManagementPolicy: appsv1.OrderedReadyPodManagement,
			UpdateStrategy: appsv1.StatefulSetUpdateStrategy{Type: appsv1.RollingUpdateStatefulSetStrategyType,
				RollingUpdate: &appsv1.RollingUpdateStatefulSetStrategy{Partition: new(int32(0))}},
			VolumeClaimTemplates: []corev1.PersistentVolumeClaim{{Name: "data", Labels: map[string]string{"tier": "data"}}},
		},
	}
}

// stateful says whether the set is rolled out, as kubectl rollout status judges it, and has
// these pods.
func (w *world) stateful(image string, names ...string) func() bool {
	return func() bool {
		set := get[*appsv1.StatefulSet](w, "db")
		st, n := set.Status, int32(len(names))
		if st.ObservedGeneration != set.Generation || st.Replicas != n || st.ReadyReplicas != n || st.AvailableReplicas != n || st.UpdatedReplicas != n || st.UpdateRevision != st.CurrentRevision {
			return false
		}
		var have []string
		for _, pod := range list[*corev1.Pod](w) {
			if pod.Spec.Containers[0].Image != image || pod.DeletionTimestamp != nil {
				return false
			}
			have = append(have, pod.Name)
		}
		slices.Sort(have)
		return slices.Equal(have, names)
	}
}

func TestStatefulSetGivesPodsAnIdentity(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		create(w, database(2, "v1"))
		w.within(10*time.Second, "two pods", w.stateful("v1", "db-0", "db-1"))
		revision := list[*appsv1.ControllerRevision](w)[0].Name
		for i, pod := range list[*corev1.Pod](w) {
			want := map[string]string{"app": "db", "apps.kubernetes.io/pod-index": fmt.Sprint(i), "statefulset.kubernetes.io/pod-name": pod.Name, "controller-revision-hash": revision}
			if fmt.Sprint(pod.Labels) != fmt.Sprint(want) || pod.Spec.Hostname != pod.Name || pod.Spec.Subdomain != "dbs" || pod.GenerateName != "db-" {
				t.Errorf("%s.%s has the labels %v", pod.Spec.Hostname, pod.Spec.Subdomain, pod.Labels)
			}
			if v := pod.Spec.Volumes; len(v) != 1 || v[0].Name != "data" || v[0].PersistentVolumeClaim.ClaimName != "data-"+pod.Name {
				t.Errorf("%s has the volumes %+v", pod.Name, v)
			}
		}
		claims := list[*corev1.PersistentVolumeClaim](w)
		if len(claims) != 2 || claims[1].Name != "data-db-1" || fmt.Sprint(claims[1].Labels) != "map[app:db tier:data]" || claims[1].OwnerReferences != nil {
			t.Errorf("claims %+v", claims)
		}
		told := map[string]bool{}
		w.within(time.Minute, "events", func() bool {
			for _, e := range list[*corev1.Event](w) {
				told[e.Reason+": "+e.Message] = true
			}
			return told["SuccessfulCreate: Create Pod db-1 in StatefulSet db successful"] && told["SuccessfulCreate: Create Claim data-db-1 Pod db-1 in StatefulSet db success"]
		})
	})
}

// The second controller manager finishes what the first one began, and no pod is made twice.
func TestStatefulSetRollsOutAndBack(t *testing.T) {
	inWorld(t, func(w *world) {
		first, stopFirst := w.manage("a")
		w.within(5*time.Second, "a leader", first.Leading)
		second, stop := w.manage("b")
		defer stop()
		w.node(1)
		w.node(2)
		all := []string{"db-0", "db-1", "db-2"}
		create(w, database(3, "v1"))
		w.within(10*time.Second, "one pod", func() bool { return len(list[*corev1.Pod](w)) == 1 })
		stopFirst()
		w.within(10*time.Second, "the second leads", second.Leading)
		w.within(time.Minute, "three pods", w.stateful("v1", all...))
		image := func(image string) {
			change(w, "db", func(set *appsv1.StatefulSet) { set.Spec.Template.Spec.Containers[0].Image = image })
		}
		image("v2")
		w.within(10*time.Second, "one updated", func() bool { return get[*appsv1.StatefulSet](w, "db").Status.UpdatedReplicas == 1 })
		third, stopThird := w.manage("c")
		defer stopThird()
		stop()
		w.within(10*time.Second, "the third leads", third.Leading)
		w.within(time.Minute, "the second image", w.stateful("v2", all...))
		image("v1")
		w.within(time.Minute, "the first image again", w.stateful("v1", all...))
		if got := w.revisions(); !slices.Equal(got, []int64{2, 3}) {
			t.Errorf("revisions %v after going back", got)
		}
		for _, next := range []string{"v3", "v4"} {
			image(next)
			w.within(time.Minute, next, w.stateful(next, all...))
		}
		w.within(time.Minute, "two old revisions are kept", func() bool { return slices.Equal(w.revisions(), []int64{3, 4, 5}) })
		created := 0
		for _, e := range list[*corev1.Event](w) {
			if strings.HasPrefix(e.Message, "Create Pod ") {
				created += int(e.Count)
			}
		}
		if created != 15 {
			t.Errorf("%d pods were made for five rollouts of three", created)
		}
	})
}

// A set that was deleted without its pods is made anew with another claim: the pods are taken
// over, and stay until a user deletes them, because new pods would start with empty volumes.
func TestStatefulSetAdoptsExistingObjects(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		create(w, database(2, "v1"))
		w.within(10*time.Second, "two pods", w.stateful("v1", "db-0", "db-1"))
		orphan := func() {
			change(w, "db", func(set *appsv1.StatefulSet) { set.Finalizers = []string{metav1.FinalizerOrphanDependents} })
			if err := sdk.Delete[*appsv1.StatefulSet](w.ctx, w.client, "default", "db", sdk.DeleteOptions{}); err != nil {
				t.Fatal(err)
			}
			w.within(10*time.Second, "orphans", func() bool { return len(list[*appsv1.StatefulSet](w)) == 0 })
		}
		before := list[*corev1.Pod](w)
		orphan()
		create(w, database(2, "v1"))
		w.within(10*time.Second, "the orphans are adopted", w.stateful("v1", "db-0", "db-1"))
		for i, pod := range list[*corev1.Pod](w) {
			if pod.UID != before[i].UID || metav1.GetControllerOf(pod) == nil {
				t.Errorf("pod %s was made anew, or has no owner", pod.Name)
			}
		}
		orphan()
		set := database(2, "v1")
		set.Spec.VolumeClaimTemplates = append(set.Spec.VolumeClaimTemplates, corev1.PersistentVolumeClaim{Name: "log"})
		set.Spec.Template.Spec.Containers[0].Image = "v2"
		create(w, set)
		time.Sleep(time.Minute)
		for _, pod := range before {
			if now := get[*corev1.Pod](w, pod.Name); now.UID != pod.UID || now.DeletionTimestamp != nil {
				t.Fatalf("pod %s was replaced", pod.Name)
			}
			remove[*corev1.Pod](w, "default", pod.Name)
		}
		w.within(time.Minute, "pods with both claims", func() bool {
			return w.stateful("v2", "db-0", "db-1")() && !slices.ContainsFunc(list[*corev1.Pod](w), func(p *corev1.Pod) bool { return len(p.Spec.Volumes) != 2 })
		})
	})
}

// Claims go with the set, or with the pods that are too many, when they are told to.
func TestStatefulSetClaimsAreDeleted(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		set := database(3, "v1")
		set.Spec.PersistentVolumeClaimRetentionPolicy = &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{WhenDeleted: "Delete", WhenScaled: "Delete"}
		create(w, set)
		w.within(time.Minute, "three pods", w.stateful("v1", "db-0", "db-1", "db-2"))
		scale := func(n int32) {
			change(w, "db", func(set *appsv1.StatefulSet) { set.Spec.Replicas = &n })
		}
		claims := func(n int) func() bool {
			return func() bool { return len(list[*corev1.PersistentVolumeClaim](w)) == n }
		}
		scale(1)
		w.within(time.Minute, "one pod", w.stateful("v1", "db-0"))
		w.within(time.Minute, "one claim", claims(1))
		scale(2)
		w.within(time.Minute, "two pods", w.stateful("v1", "db-0", "db-1"))
		if err := sdk.Delete[*appsv1.StatefulSet](w.ctx, w.client, "default", "db", sdk.DeleteOptions{Propagation: metav1.DeletePropagationBackground}); err != nil {
			t.Fatal(err)
		}
		w.within(time.Minute, "nothing left", func() bool { return claims(0)() && len(list[*corev1.Pod](w)) == 0 })
	})
}

// A pod that names the set as its owner and is none of its pods is let go.
func TestStatefulSetReleasesNonMembers(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		set := create(w, database(1, "v1"))
		w.within(time.Minute, "one pod", w.stateful("v1", "db-0"))
		stranger := &corev1.Pod{Namespace: "default", Name: "db-copy", Labels: map[string]string{"app": "db"},
			OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("StatefulSet"))}, Spec: web(0, "v1").Spec.Template.Spec}
		create(w, stranger)
		w.within(time.Minute, "a pod without an owner", func() bool { return metav1.GetControllerOf(get[*corev1.Pod](w, "db-copy")) == nil })
	})
}

// A pod whose claim is refused holds up no other, where the set needs no order.
func TestStatefulSetWithoutAClaim(t *testing.T) {
	inWorld(t, func(w *world) {
		w.cluster.Fail(func(_ string, req any) error {
			tx, _ := req.(*apiv1.TransactRequest)
			for _, op := range tx.GetOperations() {
				if claim, err := sdk.Decode[*corev1.PersistentVolumeClaim](op.GetCreate().GetObject()); err == nil && claim.Name == "data-db-1" {
					return sdktest.Refuse(apierrors.NewForbidden(corev1.Resource("persistentvolumeclaims"), claim.Name, errors.New("exceeded quota")))
				}
			}
			return nil
		})
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		set := database(3, "v1")
		set.Spec.PodManagementPolicy = appsv1.ParallelPodManagement
		create(w, set)
		w.within(time.Minute, "the two others", w.stateful("v1", "db-0", "db-2"))
		w.cluster.Fail(nil)
		w.within(5*time.Minute, "all three", w.stateful("v1", "db-0", "db-1", "db-2"))
	})
}

// A set that waits for its pods to go tells how many are left, and makes no new ones.
func TestStatefulSetThatIsDeletedIsCounted(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		set := database(2, "v1")
		set.Finalizers = []string{"example.com/wait"}
		create(w, set)
		w.within(time.Minute, "two pods", w.stateful("v1", "db-0", "db-1"))
		if err := sdk.Delete[*appsv1.StatefulSet](w.ctx, w.client, "default", "db", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		if err := sdk.Delete[*corev1.Pod](w.ctx, w.client, "default", "db-1", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		w.within(time.Minute, "one pod", w.stateful("v1", "db-0"))
	})
}

// A pod of another owner that has the name of one of the set's is in the way until it is gone.
func TestStatefulSetWaitsForANameThatIsTaken(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		other := &corev1.Pod{Namespace: "default", Name: "db-1", Spec: web(0, "v1").Spec.Template.Spec}
		create(w, other)
		set := database(3, "v1")
		set.Spec.PodManagementPolicy = appsv1.ParallelPodManagement
		create(w, set)
		w.within(time.Minute, "the others and an event", func() bool {
			return len(list[*corev1.Pod](w)) == 3 && slices.ContainsFunc(list[*corev1.Event](w), func(e *corev1.Event) bool {
				return e.Reason == "FailedCreate" && e.Message == `Create Pod db-1 in StatefulSet db failed error: pods "db-1" already exists`
			})
		})
		if err := sdk.Delete[*corev1.Pod](w.ctx, w.client, "default", "db-1", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		w.within(2*time.Minute, "all three", w.stateful("v1", "db-0", "db-1", "db-2"))
	})
}
