package objects_test

import (
	"context"
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/musterhq/muster/internal/testing/poll"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// What nodes see of others' pods is what network policies look at, and changes of that alone.
func TestWatchForNetworkPolicies(t *testing.T) {
	s, _ := objectstest.New(t)
	pod := labelledPod("web", map[string]string{"app": "web"})
	pod.Annotations = map[string]string{"secret": "x"}
	pod.Spec.Containers[0].Env = []corev1.EnvVar{{Name: "PASSWORD", Value: "x"}}
	pod.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 80}}
	create(t, s, "Pod", pod)
	to := target(t, s, "Pod", "")
	w, err := s.Watch(admin, to, objects.WatchOptions{SendInitialEvents: new(true), ResourceVersionMatch: metav1.ResourceVersionMatchNotOlderThan, Bookmarks: true, NetworkOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	report := func(change func(*corev1.PodStatus)) {
		t.Helper()
		stored, err := s.Get(admin, target(t, s, "Pod", "web"), "")
		if err != nil {
			t.Fatal(err)
		}
		obj, err := stored.Decode()
		if err != nil {
			t.Fatal(err)
		}
		change(&obj.(*corev1.Pod).Status)
		at := target(t, s, "Pod", "web")
		at.Subresource = "status"
		if _, err := s.Update(admin, at, obj, false); err != nil {
			t.Fatal(err)
		}
	}
	report(func(status *corev1.PodStatus) { status.Message = "nobody else's business" })
	report(func(status *corev1.PodStatus) {
		status.Phase, status.PodIP, status.PodIPs = corev1.PodRunning, "10.244.1.2", []corev1.PodIP{{IP: "10.244.1.2"}}
	})
	ctx, cancel := context.WithTimeout(context.Background(), poll.Limit)
	defer cancel()
	var got []string
	for len(got) < 2 {
		events, err := w.Next(ctx)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range events {
			if e.Type == watch.Bookmark {
				continue
			}
			var seen corev1.Pod
			if err := seen.Unmarshal(e.Object.Protobuf()); err != nil {
				t.Fatal(err)
			}
			c := seen.Spec.Containers[0]
			if seen.Annotations != nil || c.Env != nil || c.Image != "" || c.Name != "" || seen.Status.Message != "" || seen.UID == "" || seen.ResourceVersion != fmt.Sprint(e.Revision) {
				t.Errorf("%s shows %+v", e.Type, seen)
			}
			got = append(got, fmt.Sprint(e.Type, " ", seen.Namespace, "/", seen.Name, " ", seen.Labels, " ", c.Ports[0].Name, " ", seen.Status.PodIPs))
		}
	}
	want := "[ADDED default/web map[app:web] http [] MODIFIED default/web map[app:web] http [{10.244.1.2}]]"
	if fmt.Sprint(got) != want {
		t.Errorf("got  %v\nwant %s", got, want)
	}
	if _, err := s.Watch(admin, target(t, s, "ConfigMap", ""), objects.WatchOptions{NetworkOnly: true}); !apierrors.IsBadRequest(err) {
		t.Errorf("of config maps: %v, want a bad request", err)
	}
}
