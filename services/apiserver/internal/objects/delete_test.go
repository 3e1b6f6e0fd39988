package objects_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

func TestWatchersSeeAPodTerminateOnce(t *testing.T) {
	s, _ := objectstest.New(t)
	w, err := s.Watch(admin, target(t, s, "Pod", ""), objects.WatchOptions{})
	if err != nil {
		t.Fatal(err)
	}
	remove := func(name string, o metav1.DeleteOptions, gone bool) {
		t.Helper()
		if out, err := s.MarkAndDelete(admin, target(t, s, "Pod", name), o); err != nil || out.Gone != gone {
			t.Fatalf("%s is gone: %t (%v), want %t", name, out.Gone, err, gone)
		}
	}
	containers := []corev1.Container{{Name: "web", Image: "web"}}
	create(t, s, "Pod", &corev1.Pod{Name: "pending", Spec: corev1.PodSpec{Containers: containers}})
	remove("pending", metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}, true)
	remove("pending", metav1.DeleteOptions{}, true)
	create(t, s, "Pod", &corev1.Pod{Name: "bound", Spec: corev1.PodSpec{Containers: containers, NodeName: "node1"}})
	remove("bound", metav1.DeleteOptions{}, false)
	remove("bound", metav1.DeleteOptions{GracePeriodSeconds: new(int64(0))}, true)
	if got, want := fmt.Sprint(script(t, w, 6)), "[ADDED pending MODIFIED pending DELETED pending ADDED bound MODIFIED bound DELETED bound]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
