package informer_test

import (
	"runtime"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/sdk"
	"github.com/musterhq/muster/sdk/informer"
	"github.com/musterhq/muster/sdk/sdktest"
)

// TestShared has two clients of one process cache a pod, which each version of it is once, and a
// third one that shares nothing.
func TestShared(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		cluster, shared := sdktest.New(t), new(sdk.Shared)
		together := func(c *sdk.Config) { c.Shared = shared }
		trimmed := informer.New[*corev1.Pod](cluster.Client(t, together), informer.Options{})
		trimmed.Trim(func(p *corev1.Pod) { p.Labels = nil })
		caches := []*informer.Informer[*corev1.Pod]{
			informer.New[*corev1.Pod](cluster.Client(t, together), informer.Options{TrackMutations: true}),
			informer.New[*corev1.Pod](cluster.Client(t, together), informer.Options{FieldSelector: "status.phase!=Failed", TrackMutations: true}),
			informer.New[*corev1.Pod](cluster.Client(t), informer.Options{}),
			trimmed,
		}
		for _, c := range caches {
			follow(t, c)
		}
		client := cluster.Client(t)
		pod, err := sdk.Create(t.Context(), client, &corev1.Pod{
			Namespace: "default", Name: "p", Labels: map[string]string{"app": "a"},
			ManagedFields: []metav1.ManagedFieldsEntry{{Manager: "m", Operation: metav1.ManagedFieldsOperationUpdate}}})
		for _, app := range []string{"a", "b"} {
			if err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
			var got []*corev1.Pod
			for _, c := range caches {
				p, ok := c.Get("default", "p")
				if !ok || p.ResourceVersion != pod.ResourceVersion {
					t.Fatalf("cached %v, want version %s", p, pod.ResourceVersion)
				}
				got = append(got, p)
			}
			if got[0] != got[1] || got[0].Labels["app"] != app || len(got[0].ManagedFields) != 0 {
				t.Errorf("not one pod without managed fields: %p %p %v", got[0], got[1], got[0].ObjectMeta)
			}
			if got[2] == got[0] || len(got[2].ManagedFields) != 1 {
				t.Errorf("the client that shares nothing: %v", got[2].ObjectMeta)
			}
			if got[3] == got[0] || len(got[3].Labels) != 0 {
				t.Errorf("the informer that trims: %v", got[3].ObjectMeta)
			}
			pod.Labels["app"] = "b"
			pod, err = sdk.Update(t.Context(), client, pod)
		}
	})
}

// TestSharedObjectsAreCollected shares a pod that nobody keeps.
func TestSharedObjectsAreCollected(t *testing.T) {
	shared, collected := new(sdk.Shared), make(chan struct{})
	pod := &corev1.Pod{UID: "u", ResourceVersion: "1"}
	runtime.AddCleanup(pod, func(c chan struct{}) { close(c) }, collected)
	if shared.Object(pod) != sdk.AnyObject(pod) || shared.Object(pod.DeepCopy()) != sdk.AnyObject(pod) {
		t.Error("the first is not the one that all get")
	}
	runtime.KeepAlive(pod)
	pod = nil
	poll.True(t, "the pod is collected", func() bool {
		runtime.GC()
		select {
		case <-collected:
			return true
		default:
			return false
		}
	})
	if next := (&corev1.Pod{UID: "u", ResourceVersion: "1"}); shared.Object(next) != sdk.AnyObject(next) {
		t.Error("another one after it was collected")
	}
}

// TestWithoutClient makes an informer as who only asks controllers for their inputs does.
func TestWithoutClient(t *testing.T) {
	if informer.New[*corev1.Pod](nil, informer.Options{}).HasSynced() {
		t.Error("it has synced")
	}
}

// TestSharedIgnoresDeletedEvents covers a pod that leaves a selector. That event has the new resourceVersion, and may
// have the old content.
func TestSharedIgnoresDeletedEvents(t *testing.T) {
	randtest.Bubble(t, func(t *testing.T) {
		client := sdktest.New(t).Client(t, func(c *sdk.Config) { c.Shared = new(sdk.Shared) })
		pod, err := sdk.Create(t.Context(), client, &corev1.Pod{Namespace: "default", Name: "p", Labels: map[string]string{"app": "a"}})
		if err != nil {
			t.Fatal(err)
		}
		pod.Labels["app"] = "b"
		if _, err := sdk.Update(t.Context(), client, pod); err != nil {
			t.Fatal(err)
		}
		next := func(selector string) sdk.Event[*corev1.Pod] {
			w := sdk.Watch[*corev1.Pod](t.Context(), client, sdk.WatchOptions{LabelSelector: selector, ResourceVersion: pod.ResourceVersion, Shared: true})
			defer w.Stop()
			events, err := w.Next()
			if err != nil {
				t.Fatal(err)
			}
			return events[0]
		}
		if left, changed := next("app=a"), next(""); left.Type != sdk.Deleted || left.Object == changed.Object || changed.Object.Labels["app"] != "b" {
			t.Errorf("got %v and %v", left, changed)
		}
	})
}
