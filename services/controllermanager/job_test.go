package controllermanager_test

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/expiredjob"
	"github.com/musterhq/muster/sdk"
)

// work is a job as the server's defaults complete it.
func work(image string, parallelism, completions int32) *batchv1.Job {
	labels := map[string]string{"job": "work"}
	return &batchv1.Job{
		Namespace: "default", Name: "work",
		Spec: batchv1.JobSpec{
			Parallelism: &parallelism, Completions: &completions, BackoffLimit: new(int32(6)), CompletionMode: ptr.To(batchv1.NonIndexedCompletion),
			Selector: &metav1.LabelSelector{MatchLabels: labels}, PodReplacementPolicy: ptr.To(batchv1.TerminatingOrFailed),
			Template: corev1.PodTemplateSpec{ObjectMeta: metav1.ObjectMeta{Labels: labels}, Spec: corev1.PodSpec{
				RestartPolicy: corev1.RestartPolicyNever, Containers: []corev1.Container{{Name: "c", Image: image}},
			}},
		},
	}
}

// ended says whether the job has the condition.
func (w *world) ended(t batchv1.JobConditionType) func() bool {
	return func() bool {
		return slices.ContainsFunc(get[*batchv1.Job](w, "work").Status.Conditions, func(c batchv1.JobCondition) bool {
			return c.Type == t && c.Status == corev1.ConditionTrue
		})
	}
}

func (w *world) noFinalizers() {
	w.t.Helper()
	for _, pod := range list[*corev1.Pod](w) {
		if len(pod.Finalizers) > 0 {
			w.t.Errorf("pod %s (%s) has finalizers %v", pod.Name, pod.Status.Phase, pod.Finalizers)
		}
	}
}

func TestJobRunsToItsEnd(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		create(w, work("succeeds", 3, 10))
		w.within(time.Minute, "complete", w.ended(batchv1.JobComplete))
		s := get[*batchv1.Job](w, "work").Status
		if s.Succeeded != 10 || s.Failed != 0 || s.Active != 0 || s.CompletionTime == nil {
			t.Errorf("status %+v", s)
		}
		if n := len(list[*corev1.Pod](w)); n != 10 {
			t.Errorf("%d pods for ten completions", n)
		}
		w.noFinalizers()
	})
}

// Managers stop at any moment, and others go on; every seventh transaction fails. No completion
// is lost or counted twice.
func TestJobOutlivesItsManagers(t *testing.T) {
	inWorld(t, func(w *world) {
		w.node(1)
		w.node(2)
		create(w, work("succeeds", 7, 100))
		var calls atomic.Int32
		w.cluster.Fail(func(method string, _ any) error {
			if strings.HasSuffix(method, "/Transact") && calls.Add(1)%7 == 0 {
				return status.Error(codes.Unavailable, "the leader is gone")
			}
			return nil
		})
		done, most := w.ended(batchv1.JobComplete), 0
		for round := 0; !done(); round++ {
			if round > 100 {
				t.Fatalf("after a hundred managers: %+v", get[*batchv1.Job](w, "work").Status)
			}
			m, stop := w.manage("a")
			w.within(time.Minute, "a leader", m.Leading)
			for range 1 + round%7 {
				time.Sleep(37 * time.Millisecond)
				active := 0
				for _, pod := range list[*corev1.Pod](w) {
					if pod.Status.Phase != corev1.PodSucceeded {
						active++
					}
				}
				most = max(most, active)
			}
			stop()
		}
		if s := get[*batchv1.Job](w, "work").Status; s.Succeeded != 100 || s.Failed != 0 {
			t.Errorf("status %+v", s)
		}
		if n := len(list[*corev1.Pod](w)); n != 100 || most != 7 {
			t.Errorf("%d pods for a hundred completions, up to %d at a time", n, most)
		}
		w.noFinalizers()
	})
}

func TestFailingJobWaitsLongerEachTime(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		job := work("fails", 1, 1)
		job.Spec.BackoffLimit = new(int32(3))
		create(w, job)
		// 10, 20 and 40 seconds lie between four pods.
		if took := w.within(2*time.Minute, "failed", w.ended(batchv1.JobFailed)); took < 70*time.Second || took > 80*time.Second {
			t.Errorf("it took %v", took)
		}
		s := get[*batchv1.Job](w, "work").Status
		if s.Failed != 4 || s.Conditions[0].Type != batchv1.JobFailureTarget || s.Conditions[1].Reason != batchv1.JobReasonBackoffLimitExceeded {
			t.Errorf("status %+v", s)
		}
		w.noFinalizers()
	})
}

// A job that is deleted takes its pods along, or leaves them; they can be deleted either way.
func TestDeletedJobHoldsNoPods(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		for policy, left := range map[metav1.DeletionPropagation]int{
			metav1.DeletePropagationForeground: 0, metav1.DeletePropagationBackground: 0, metav1.DeletePropagationOrphan: 2,
		} {
			create(w, work("runs", 2, 2))
			w.within(time.Minute, "two pods run", func() bool { return ptr.Deref(get[*batchv1.Job](w, "work").Status.Ready, 0) == 2 })
			if err := sdk.Delete[*batchv1.Job](w.ctx, w.client, "default", "work", sdk.DeleteOptions{Propagation: policy}); err != nil {
				t.Fatal(err)
			}
			w.within(time.Minute, string(policy), func() bool {
				return len(list[*batchv1.Job](w)) == 0 && !slices.ContainsFunc(list[*corev1.Pod](w), func(p *corev1.Pod) bool { return len(p.Finalizers) > 0 })
			})
			w.within(time.Minute, "pods left by "+string(policy), func() bool { return len(list[*corev1.Pod](w)) == left })
			for _, pod := range list[*corev1.Pod](w) {
				if err := sdk.Delete[*corev1.Pod](w.ctx, w.client, "default", pod.Name, sdk.DeleteOptions{}); err != nil {
					t.Fatal(err)
				}
			}
			w.within(time.Minute, "nothing", func() bool { return len(list[*corev1.Pod](w)) == 0 })
		}
	})
}

func TestAFailedJobLeavesAnEventWhenItExpires(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		job := work("succeeds", 1, 1) // No node runs the pod.
		job.Spec.ActiveDeadlineSeconds = new(int64(5))
		job.Spec.TTLSecondsAfterFinished = new(int32(0))
		create(w, job)
		w.within(time.Minute, "no job", func() bool { return len(list[*batchv1.Job](w)) == 0 })
		if !slices.ContainsFunc(list[*corev1.Event](w), func(e *corev1.Event) bool { return e.Reason == expiredjob.Reason }) {
			t.Error("the Job has left no event")
		}
	})
}

func TestFinishedJobIsDeletedInTime(t *testing.T) {
	inWorld(t, func(w *world) {
		_, stop := w.manage("a")
		defer stop()
		w.node(1)
		job := work("succeeds", 1, 1)
		job.Spec.TTLSecondsAfterFinished = new(int32(60))
		create(w, job)
		w.within(time.Minute, "complete", w.ended(batchv1.JobComplete))
		if took := w.within(2*time.Minute, "no job", func() bool { return len(list[*batchv1.Job](w)) == 0 }); took < 58*time.Second || took > 65*time.Second {
			t.Errorf("it was deleted after %v", took)
		}
		w.within(time.Minute, "no pods", func() bool { return len(list[*corev1.Pod](w)) == 0 })
	})
}
