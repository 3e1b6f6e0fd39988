package replicaset_test

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/dockercompat"
	"github.com/musterhq/muster/services/controllermanager/replicaset"
)

func completed(p *corev1.Pod) {
	p.Annotations = map[string]string{dockercompat.KeepCompleted: "true"}
	p.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: new(true)}}
	p.Status.Phase = corev1.PodSucceeded
	notReady(p)
}

func TestCompletedPodIsAReplica(t *testing.T) {
	rs := set(2)
	rs.Spec.MinReadySeconds = 10
	o := replicaset.Observed{Set: rs, Pods: []*corev1.Pod{pod("a"), pod("b", completed)}, Now: now,
		FailoverIn: func(*corev1.Pod) (time.Duration, bool) { return 0, true }}
	plan := replicaset.Decide(o)
	s := plan.Status
	if plan.Create+len(plan.Replace)+len(plan.Delete) > 0 || s.Replicas != 2 || s.ReadyReplicas != 2 || s.AvailableReplicas != 2 {
		t.Errorf("plan: %+v", plan)
	}
	o.Set = set(1)
	if plan := replicaset.Decide(o); len(plan.Delete) != 1 || plan.Delete[0].Name != "b" {
		t.Errorf("scaling down deletes %v, want the completed pod", plan.Delete)
	}
}

func TestStoppedPodIsReplacedDespiteExitCodeZero(t *testing.T) {
	for name, change := range map[string]edit{
		"no annotation": func(p *corev1.Pod) { p.Annotations = nil },
		"deleted":       ending,
		"node pressure": failed,
		"disrupted": func(p *corev1.Pod) {
			p.Status.Conditions = append(p.Status.Conditions, corev1.PodCondition{Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue})
		},
		"rebooted": func(p *corev1.Pod) {
			exit := &corev1.ContainerStateTerminated{Reason: "Unknown"}
			p.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: exit}}}
		},
	} {
		plan := replicaset.Decide(replicaset.Observed{Set: set(1), Pods: []*corev1.Pod{pod("a", completed, change)}, Now: now})
		if plan.Create != 1 || plan.Status.Replicas != 0 {
			t.Errorf("%s: %+v", name, plan)
		}
	}
}
