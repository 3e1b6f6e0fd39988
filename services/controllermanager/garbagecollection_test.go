package controllermanager_test

import (
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/sdk"
)

// A controller manager of this version may reach servers of an older one, which lack a
// type: only what needs it waits.
func TestUnservedTypeDoesNotBlockOtherControllers(t *testing.T) {
	inWorld(t, func(w *world) {
		w.cluster.Unserve(sdk.TypeNameOf[*policyv1.PodDisruptionBudget]())
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		d := web(2, "v1") // The Deployment controller reads the budgets, but the ReplicaSet controller does not.
		spec := appsv1.ReplicaSetSpec{Replicas: d.Spec.Replicas, Selector: d.Spec.Selector, Template: d.Spec.Template}
		create(w, &appsv1.ReplicaSet{ObjectMeta: d.ObjectMeta, Spec: spec})
		w.within(5*time.Second, "two pods", func() bool { return get[*appsv1.ReplicaSet](w, "web").Status.AvailableReplicas == 2 })
		create(w, ownedBy("orphan", corev1.SchemeGroupVersion.String(), "ConfigMap", "never was", "uid"))
		w.within(5*time.Second, "the garbage is collected", func() bool { return !exists[*corev1.ConfigMap](w, "orphan") })

		w.cluster.Unserve()
		create(w, &policyv1.PodDisruptionBudget{Namespace: "default", Name: "web",
			Spec: policyv1.PodDisruptionBudgetSpec{MinAvailable: new(intstr.FromInt32(1)), Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}}})
		w.within(time.Minute, "the budget is kept", func() bool {
			return get[*policyv1.PodDisruptionBudget](w, "web").Status.ExpectedPods == 2
		})
		budget := get[*policyv1.PodDisruptionBudget](w, "web")
		create(w, ownedBy("owned", policyv1.SchemeGroupVersion.String(), "PodDisruptionBudget", "web", string(budget.UID)))
		time.Sleep(time.Minute)
		if !exists[*corev1.ConfigMap](w, "owned") {
			t.Error("what a budget owns was collected")
		}
		if err := sdk.Delete[*policyv1.PodDisruptionBudget](w.ctx, w.client, "default", "web", sdk.DeleteOptions{}); err != nil {
			t.Fatal(err)
		}
		w.within(5*time.Second, "what the budget owned is collected", func() bool { return !exists[*corev1.ConfigMap](w, "owned") })
	})
}

// An owner is looked for in the object's own namespace, as Kubernetes does.
func TestOwnerInAnotherNamespace(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		owner := create(w, &corev1.ConfigMap{Namespace: "elsewhere", Name: "owner"})
		volume := &corev1.PersistentVolume{Name: "wide",
			OwnerReferences: ownedBy("", "v1", "ConfigMap", "owner", string(owner.UID)).OwnerReferences}
		create(w, volume)
		create(w, ownedBy("owned", "v1", "ConfigMap", "owner", string(owner.UID)))
		w.within(5*time.Second, "the object is collected", func() bool { return !exists[*corev1.ConfigMap](w, "owned") })
		told := func(name string) int {
			n := 0
			for _, e := range list[*corev1.Event](w) {
				if e.Reason == "OwnerRefInvalidNamespace" && e.InvolvedObject.Name == name && strings.Contains(e.Message, string(owner.UID)) {
					n += int(e.Count)
				}
			}
			return n
		}
		w.within(5*time.Second, "an event for each", func() bool { return told("owned") == 1 && told("wide") == 1 })
		// A cluster-wide object is never collected for an owner that has a namespace.
		now, err := sdk.Get[*corev1.PersistentVolume](w.ctx, w.client, "", "wide")
		if err != nil {
			t.Fatal(err)
		}
		now.Labels = map[string]string{"changed": "yes"}
		if _, err := sdk.Update(w.ctx, w.client, now); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if _, err := sdk.Get[*corev1.PersistentVolume](w.ctx, w.client, "", "wide"); err != nil || told("wide") != 1 {
			t.Errorf("the cluster-wide object: %v, %d events", err, told("wide"))
		}
	})
}

// Events are not collected, as in Kubernetes: they expire.
func TestEventsAreNotCollected(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		orphan := ownedBy("orphan", "v1", "ConfigMap", "never was", "uid")
		create(w, &corev1.Event{ObjectMeta: orphan.ObjectMeta, InvolvedObject: corev1.ObjectReference{Namespace: "default", Name: "x"}})
		create(w, orphan)
		w.within(5*time.Second, "the orphan is collected", func() bool { return !exists[*corev1.ConfigMap](w, "orphan") })
		time.Sleep(time.Minute)
		if !exists[*corev1.Event](w, "orphan") {
			t.Error("the event was collected")
		}
	})
}

// An owner that waits for its dependents waits for those of any API group.
func TestForegroundDeletionWaitsForOtherGroups(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		owner := create(w, &corev1.ConfigMap{Namespace: "default", Name: "owner"})
		slice := &discoveryv1.EndpointSlice{AddressType: discoveryv1.AddressTypeIPv4,
			Namespace: "default", Name: "held", Finalizers: []string{"example.com/hold"},
			OwnerReferences: ownedBy("", "v1", "ConfigMap", "owner", string(owner.UID)).OwnerReferences}
		slice.OwnerReferences[0].BlockOwnerDeletion = new(true)
		create(w, slice)
		time.Sleep(time.Second)
		change(w, "owner", func(m *corev1.ConfigMap) { m.Finalizers = []string{metav1.FinalizerDeleteDependents} })
		if err := sdk.Delete[*corev1.ConfigMap](w.ctx, w.client, "default", "owner", sdk.DeleteOptions{Propagation: metav1.DeletePropagationForeground}); err != nil {
			t.Fatal(err)
		}
		w.within(5*time.Second, "the dependent is being deleted", func() bool {
			return get[*discoveryv1.EndpointSlice](w, "held").DeletionTimestamp != nil
		})
		time.Sleep(time.Minute)
		if !exists[*corev1.ConfigMap](w, "owner") {
			t.Fatal("the owner went before its dependent")
		}
		change(w, "held", func(s *discoveryv1.EndpointSlice) { s.Finalizers = nil })
		w.within(5*time.Second, "both are gone", func() bool {
			return !exists[*corev1.ConfigMap](w, "owner") && !exists[*discoveryv1.EndpointSlice](w, "held")
		})
	})
}

// A controller of another API group may have a kind of the same name.
func TestOwnersAreComparedByGroupToo(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		create(w, web(1, "v1"))
		w.within(5*time.Second, "a pod", w.rolledOut(1))
		set := list[*appsv1.ReplicaSet](w)[0]
		foreign := create(w, &corev1.Pod{Namespace: "default", Name: "foreign", Labels: set.Spec.Selector.MatchLabels,
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "example.com/v1", Kind: "ReplicaSet", Name: set.Name, UID: "foreign", Controller: new(true)}},
			Spec:            corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Image: "v1"}}}})
		time.Sleep(time.Minute)
		if now := get[*corev1.Pod](w, "foreign"); now.DeletionTimestamp != nil || len(now.OwnerReferences) != 1 || now.UID != foreign.UID {
			t.Errorf("the pod of another group's ReplicaSet: %+v", now.ObjectMeta)
		}
	})
}

func ownedBy(name, apiVersion, kind, owner, uid string) *corev1.ConfigMap {
	return &corev1.ConfigMap{Namespace: "default", Name: name,
		OwnerReferences: []metav1.OwnerReference{{APIVersion: apiVersion, Kind: kind, Name: owner, UID: types.UID(uid)}}}
}

func exists[T sdk.Object](w *world, name string) bool {
	w.t.Helper()
	_, err := sdk.Get[T](w.ctx, w.client, "default", name)
	if err != nil && !apierrors.IsNotFound(err) {
		w.t.Fatal(err)
	}
	return err == nil
}
