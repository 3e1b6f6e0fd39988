package job_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/job"
)

// history is a random one of a job, with what really happened.
type history struct {
	*sim
	// ended has how each pod ended that was not told to go before.
	succeeded, failed map[string]bool
}

// TestEachCompletionCountsOnce lets pods start, succeed, fail, be evicted and deleted, leaders
// change, and the job be resized, suspended and resumed, at random. There are never more pods
// than asked for, the status counts what really happened, and the job ends when it should.
func TestEachCompletionCountsOnce(t *testing.T) {
	randtest.Check(t, func(rt *rapid.T) {
		indexed := rapid.Bool().Draw(rt, "indexed")
		completions, parallelism := rapid.Int32Range(1, 12).Draw(rt, "completions"), rapid.Int32Range(1, 6).Draw(rt, "parallelism")
		spec := fmt.Sprintf("{completions: %d, parallelism: %d, backoffLimit: 1000, podReplacementPolicy: %s", completions, parallelism,
			rapid.SampledFrom([]string{"Failed", "TerminatingOrFailed"}).Draw(rt, "replacement"))
		if indexed {
			spec += ", completionMode: Indexed"
			if rapid.Bool().Draw(rt, "per index") {
				spec += ", backoffLimitPerIndex: 100"
			}
		}
		h := &history{sim: newSim(rt, spec+"}"), succeeded: map[string]bool{}, failed: map[string]bool{}}
		for i := range rapid.IntRange(1, 100).Draw(rt, "steps") {
			h.happen(rt, rapid.SampledFrom([]string{"decide", "decide", "decide", "start", "start", "succeed", "succeed", "fail", "delete", "gone", "wait", "forget", "resize", "suspend"}).Draw(rt, fmt.Sprint("step", i)))
			h.check(rt)
		}
		h.set("{suspend: false, parallelism: 6}")
		for i := 0; job.Finished(h.job) == nil; i++ {
			if i > 500 {
				rt.Fatalf("does not end: %s", h)
			}
			h.settle()
			h.check(rt)
			h.now = h.now.Add(time.Hour)
			for _, pod := range h.pods {
				if pod.Status.Phase == "" && pod.DeletionTimestamp == nil {
					h.start(pod.Name)
				}
				if pod := h.pods[h.index(pod.Name)]; pod.Status.Phase == corev1.PodRunning {
					h.finish(pod, 0)
				}
			}
			h.gone()
		}
		h.check(rt)
		if s := h.job.Status; job.Finished(h.job).Type != batchv1.JobComplete || s.Succeeded < completions || (indexed && s.Succeeded != completions) {
			rt.Fatalf("ends with %s", h)
		}
	})
}

// finish has a pod end. What the job gave up before is not its affair.
func (h *history) finish(pod *corev1.Pod, code int32) {
	if slices.Contains(pod.Finalizers, batchv1.JobTrackingFinalizer) {
		if code == 0 {
			h.succeeded[pod.Name] = true
		} else {
			h.failed[pod.Name] = true
		}
	}
	h.end(pod.Name, code)
}

func (h *history) happen(rt *rapid.T, what string) {
	one := func(ok func(*corev1.Pod) bool) *corev1.Pod {
		pods := slices.DeleteFunc(slices.Clone(h.pods), func(p *corev1.Pod) bool { return !ok(p) })
		if len(pods) == 0 {
			return nil
		}
		return rapid.SampledFrom(pods).Draw(rt, "pod")
	}
	runs := func(p *corev1.Pod) bool { return p.Status.Phase == corev1.PodRunning }
	switch what {
	case "decide":
		h.decide()
	case "start":
		if pod := one(func(p *corev1.Pod) bool { return p.Status.Phase == "" && p.DeletionTimestamp == nil }); pod != nil {
			h.start(pod.Name)
		}
	case "succeed", "fail":
		if pod := one(runs); pod != nil {
			h.finish(pod, map[string]int32{"fail": 1}[what])
		}
	case "delete":
		if pod := one(func(p *corev1.Pod) bool { return runs(p) && p.DeletionTimestamp == nil }); pod != nil {
			h.delete(pod.Name)
		}
	case "gone":
		h.gone()
	case "wait":
		h.now = h.now.Add(time.Minute)
	case "forget":
		h.failures = nil
	case "resize":
		h.set(fmt.Sprintf("{parallelism: %d}", rapid.Int32Range(0, 6).Draw(rt, "size")))
	case "suspend":
		h.set(fmt.Sprintf("{suspend: %t}", !ptr.Deref(h.job.Spec.Suspend, false)))
	}
}

// check compares the job with what happened.
func (h *history) check(rt *rapid.T) {
	var uncounted, waiting, active int
	indexes := map[string]int{}
	for _, pod := range h.pods {
		ends, held := pod.DeletionTimestamp != nil, len(pod.Finalizers) > 0
		switch pod.Status.Phase {
		case corev1.PodSucceeded:
			if held {
				uncounted++
			}
		case corev1.PodFailed:
			if held {
				waiting++
			}
		default:
			if !ends {
				active++
				indexes[pod.Annotations[batchv1.JobCompletionIndexAnnotation]]++
			}
		}
	}
	status, indexed := h.job.Status, ptr.Deref(h.job.Spec.CompletionMode, "") == batchv1.IndexedCompletion
	if !indexed && int(status.Succeeded)+uncounted != len(h.succeeded) {
		rt.Fatalf("%d pods succeeded, %d are counted and %d are not: %s", len(h.succeeded), status.Succeeded, uncounted, h)
	}
	if int(status.Failed)+waiting < len(h.failed) {
		rt.Fatalf("%d pods failed, %d are counted and %d are not: %s", len(h.failed), status.Failed, waiting, h)
	}
	// Nobody decided since a resize, perhaps; but it never was to be more than six.
	if active > 6 || (!indexed && active+len(h.succeeded) > int(*h.job.Spec.Completions)) {
		rt.Fatalf("%d pods are active, %d succeeded: %s", active, len(h.succeeded), h)
	}
	for index, n := range indexes {
		if indexed && n > 1 {
			rt.Fatalf("%d pods work on index %s: %s", n, index, h)
		}
	}
}

// TestIndexes holds the sets of indexes against plain lists.
func TestIndexes(t *testing.T) {
	randtest.Check(t, func(rt *rapid.T) {
		list := rapid.SliceOfDistinct(rapid.IntRange(0, 20), rapid.ID[int]).Draw(rt, "indexes")
		text := ""
		for _, i := range list {
			text += fmt.Sprintf("%d,", i)
		}
		set := job.ParseIndexes(text, 18)
		slices.Sort(list)
		list = slices.DeleteFunc(list, func(i int) bool { return i >= 18 })
		if again := job.ParseIndexes(set.String(), 18); !slices.Equal(again, set) || set.Count() != len(list) {
			rt.Fatalf("%v became %s, and that %s", list, set, again)
		}
		free := set.Free(100, 18)
		for i := range 18 {
			if in := slices.Contains(list, i); set.Has(i) != in || slices.Contains(free, i) == in {
				rt.Fatalf("%d in %s: %t, free %v", i, set, set.Has(i), free)
			}
		}
	})
}
