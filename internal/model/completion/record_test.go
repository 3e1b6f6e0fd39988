package completion_test

import (
	"fmt"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/completion"
	"github.com/musterhq/muster/internal/model/dockercompat"
)

func pods(phases ...corev1.PodPhase) []*corev1.Pod {
	var pods []*corev1.Pod
	for _, phase := range phases {
		pod := &corev1.Pod{Status: corev1.PodStatus{Phase: phase}}
		pod.Annotations = map[string]string{dockercompat.KeepCompleted: "true"}
		pod.OwnerReferences = []metav1.OwnerReference{{Kind: "ReplicaSet", Controller: new(true)}}
		exit := &corev1.ContainerStateTerminated{FinishedAt: metav1.NewTime(time.Unix(1, 0))}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Terminated: exit}}}
		pods = append(pods, pod)
	}
	return pods
}

// Records are stored, so an update of Kubernetes' types must not change a hash.
func TestHashIsStable(t *testing.T) {
	template := &corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "c", Image: "seed:1"}}}}
	if got, want := completion.Hash(template), "2a5f06e26be9d74e"; got != want {
		t.Errorf("hash %s, want %s", got, want)
	}
}

func TestOnlyWorkOfAllReplicasIsRecorded(t *testing.T) {
	stopped := pods(corev1.PodSucceeded, corev1.PodSucceeded)
	stopped[0].DeletionTimestamp = &metav1.Time{}
	var record completion.Record
	for _, step := range []struct {
		name string
		pods []*corev1.Pod
		runs int
	}{
		{"one replica runs", pods(corev1.PodSucceeded, corev1.PodRunning), 0},
		{"one replica has failed", pods(corev1.PodSucceeded, corev1.PodFailed), 0},
		{"one replica exited on SIGTERM", stopped, 0},
		{"both have completed", pods(corev1.PodSucceeded, corev1.PodSucceeded), 1},
		{"the pods are gone", nil, 1},
		{"a replica runs again", pods(corev1.PodRunning), 0},
	} {
		record = record.Observe("hash", "", 2, step.pods)
		if len(record) != step.runs {
			t.Fatalf("%s: the record is %s", step.name, record)
		}
	}
}

func TestRecordIsBounded(t *testing.T) {
	var record completion.Record
	for i := range 20 {
		record = record.Observe(fmt.Sprint(i), "", 1, pods(corev1.PodSucceeded))
	}
	if len(record) != 11 || record[0].Template != "19" || record[10].Template != "9" {
		t.Errorf("after 20 templates, the record is %s", record)
	}
	observeNodes := func() string {
		for i := range 1200 {
			record = record.Observe("0123456789abcdef", fmt.Sprint("node-", i), 1, pods(corev1.PodSucceeded))
		}
		return record.String()
	}
	full := observeNodes()
	if len(full) > 128<<10 || len(record) < 1000 {
		t.Errorf("%d nodes take %d bytes", len(record), len(full))
	}
	if observeNodes() != full {
		t.Error("a full record keeps changing")
	}
}
