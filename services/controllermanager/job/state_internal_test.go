package job

import (
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

// A pod that becomes ready is told of a second later, or with whatever else happens.
func TestReadyPodsCanWait(t *testing.T) {
	job, now, k := &batchv1.Job{}, time.Now(), &jobState{}
	job.Status.Ready = new(int32(0))
	ready := Plan{Status: batchv1.JobStatus{Ready: new(int32(1))}}
	for after, want := range []time.Duration{time.Second, 0, -time.Second} {
		if got := k.later(job, ready, now.Add(time.Duration(after)*time.Second)); got != want {
			t.Errorf("after %d s it waits %v more, want %v", after, got, want)
		}
	}
	k = &jobState{}
	for name, plan := range map[string]Plan{
		"more in the status": {Status: batchv1.JobStatus{Ready: new(int32(1)), Active: 1}},
		"a pod to release":   {Status: ready.Status, Release: []*corev1.Pod{{}}},
		"nothing":            {Status: job.Status},
	} {
		if got := k.later(job, plan, now); got != 0 {
			t.Errorf("%s waits %v", name, got)
		}
	}
}

// A template that is refused is tried with one pod; one that is accepted with ever more.
func TestCreationGrows(t *testing.T) {
	k := &jobState{}
	if n := k.maxCreate(0); n != 1 {
		t.Errorf("the first pods are %d", n)
	}
	if n := k.maxCreate(1); n != burst {
		t.Errorf("%d may follow those of another leader", n)
	}
	for _, want := range []int{16, 256, burst} {
		k.grow(1)
		if k.maxCreate(1) != want {
			t.Errorf("%d may follow, want %d", k.maxCreate(1), want)
		}
	}
	for _, want := range []int{burst / growth, 1, 1} {
		k.shrink()
		if k.maxCreate(1) != want {
			t.Errorf("%d may follow a refusal, want %d", k.maxCreate(1), want)
		}
	}
}
