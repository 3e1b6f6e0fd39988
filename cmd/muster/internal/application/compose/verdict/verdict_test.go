package verdict_test

import (
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/cmd/muster/internal/application/compose/verdict"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/watched"
	"github.com/musterhq/muster/cmd/muster/internal/application/compose/workload"
	"github.com/musterhq/muster/internal/model/composemeta"
	"github.com/musterhq/muster/internal/model/metakey"
	"github.com/musterhq/muster/internal/model/podstate"
)

func outcome(state corev1.ContainerState, goal verdict.Goal) string {
	job := &batchv1.Job{Name: "task", UID: "task"}
	pod := &corev1.Pod{}
	pod.OwnerReferences = []metav1.OwnerReference{{UID: job.UID, Controller: new(true)}}
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "task", State: state, Ready: state.Running != nil}}
	s := watched.SnapshotOf(job, pod)
	v := verdict.Of(s, job, workload.Service{Container: "task"}, goal)
	switch {
	case v.Done:
		return "done"
	case v.Fault != nil:
		return "fault"
	}
	return "wait"
}

func TestGoalsOfServiceWithoutHealthCheck(t *testing.T) {
	goals := [4]verdict.Goal{verdict.Started, verdict.Healthy, verdict.Completed, verdict.Working}
	for want, state := range map[[4]string]corev1.ContainerState{
		{"wait", "wait", "wait", "wait"}:     {Waiting: &corev1.ContainerStateWaiting{Reason: "ContainerCreating"}},
		{"done", "fault", "wait", "done"}:    {Running: &corev1.ContainerStateRunning{}},
		{"done", "fault", "done", "done"}:    {Terminated: &corev1.ContainerStateTerminated{}},
		{"done", "fault", "fault", "fault"}:  {Terminated: &corev1.ContainerStateTerminated{ExitCode: 3}},
		{"fault", "fault", "fault", "fault"}: {Terminated: &corev1.ContainerStateTerminated{ExitCode: 128, Reason: "StartError"}},
	} {
		for i, goal := range goals {
			got := outcome(state, goal)
			if got != want[i] {
				t.Errorf("%s in state %v: got %s, want %s", goal, state, got, want[i])
			}
		}
	}
}

func TestAStartErrorFailsImmediatelyWhileItsContainerWaits(t *testing.T) {
	waiting := &corev1.ContainerStateWaiting{Reason: "RunContainerError", Message: "runc create failed: no shell: unknown"}
	status := &corev1.ContainerStatus{Name: "web", State: corev1.ContainerState{Waiting: waiting}}
	fault := verdict.OfFailure(&corev1.Pod{}, podstate.ContainerFailure(status), true).Fault
	if fault.Timeout != 0 || fault.Why.Explanation != "Container web could not start: no shell." {
		t.Errorf("got %q after %v", fault.Why.Explanation, fault.Timeout)
	}
}

func TestRecoveryResetsTimerUnlessContainerCrashes(t *testing.T) {
	for wantExpired, exit := range map[bool]*corev1.ContainerStateTerminated{false: nil, true: {ExitCode: 1}} {
		fault := &verdict.Fault{Timeout: time.Minute}
		fault.Exit = exit
		start := time.Now()
		var timer verdict.Timer
		timer.Expired(fault, start)
		timer.Expired(nil, start.Add(time.Second))
		expired := timer.Expired(fault, start.Add(time.Minute))
		if expired != wantExpired {
			t.Errorf("with exit %v: expired is %t, want %t", exit, expired, wantExpired)
		}
	}
}

func TestAServerThatHasExitedDoesNotWork(t *testing.T) {
	job := &batchv1.Job{Name: "db", UID: "db"}
	pod := &corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "db"}}}}
	pod.Labels = map[string]string{composemeta.ManagedByLabel: composemeta.Manager}
	pod.OwnerReferences = []metav1.OwnerReference{{Kind: "Job", UID: job.UID, Controller: new(true)}}
	pod.Spec.RestartPolicy = corev1.RestartPolicyNever
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "db", State: corev1.ContainerState{Terminated: &corev1.ContainerStateTerminated{}}}}
	for condition, want := range map[string]bool{"service_healthy": false, "service_started": true} {
		job.Annotations = map[string]string{metakey.ComposeServices: `[{"name": "db", "container": "db"},
			{"name": "web", "dependsOn": [{"Service": "db", "Condition": "` + condition + `"}]}]`}
		s := watched.SnapshotOf(job, pod)
		if v := verdict.Of(s, job, workload.Service{Container: "db"}, verdict.Working); v.Done != want || (v.Fault == nil) != want {
			t.Errorf("with %s: got %+v", condition, v)
		}
	}
}
