package workload

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

func TestPodsOfFollowsOwnerReferences(t *testing.T) {
	ownedBy := func(owner metav1.Object, kind string) []metav1.OwnerReference {
		return []metav1.OwnerReference{*metav1.NewControllerRef(owner, appsv1.SchemeGroupVersion.WithKind(kind))}
	}
	web := &appsv1.Deployment{Name: "web", UID: "web"}
	web.Spec.Selector = &metav1.LabelSelector{MatchLabels: map[string]string{"app": "web"}}
	other := &appsv1.Deployment{Name: "other", UID: "other"}
	for name, test := range map[string]struct {
		set, app string
		// owner is nil if the snapshot lacks the ReplicaSet.
		owner *appsv1.Deployment
		want  bool
	}{
		"an adopted ReplicaSet":            {"legacy", "web", web, true},
		"another owner's ReplicaSet":       {"web-1", "web", other, false},
		"a missing ReplicaSet":             {"web-1", "web", nil, true},
		"a missing ReplicaSet, unselected": {"web-1", "other", nil, false},
	} {
		set := &appsv1.ReplicaSet{Name: test.set, UID: "set"}
		pod := &corev1.Pod{Name: "pod", OwnerReferences: ownedBy(set, "ReplicaSet")}
		pod.Labels = map[string]string{"app": test.app, appsv1.DefaultDeploymentUniqueLabelKey: "1"}
		s := watched.SnapshotOf(pod)
		if test.owner != nil {
			set.OwnerReferences = ownedBy(test.owner, "Deployment")
			s = watched.SnapshotOf(pod, set)
		}
		if got := len(Pods(s, web)) == 1; got != test.want {
			t.Errorf("%s: the Deployment has the pod: %t, want %t", name, got, test.want)
		}
	}
}

func TestLatestPodsOmitsTheSuccessOfAnEarlierRun(t *testing.T) {
	task := &appsv1.Deployment{Name: "task", UID: "task"}
	task.Spec.Template.Spec.Hostname = "new"
	s := watched.Snapshot{}
	for _, run := range []string{"old", "new"} {
		set := &appsv1.ReplicaSet{Name: run, UID: types.UID(run)}
		set.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(task, appsv1.SchemeGroupVersion.WithKind("Deployment"))}
		set.Spec.Template.Spec.Hostname = run
		pod := &corev1.Pod{Name: run, Annotations: map[string]string{dockercompat.KeepCompleted: "true"}}
		pod.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(set, appsv1.SchemeGroupVersion.WithKind("ReplicaSet"))}
		pod.Status.Phase = corev1.PodSucceeded
		s = watched.SnapshotOf(append(s.Objects(), set, pod)...)
		if got := LatestPods(s, task); len(got) != 1 || got[0] != pod {
			t.Errorf("after the %s run: got %d pods, want only its pod", run, len(got))
		}
	}
}
