package queue_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/queue"
)

func pod(name string, priority int32) *corev1.Pod {
	return &corev1.Pod{Name: name, UID: types.UID(name), Spec: corev1.PodSpec{Priority: &priority}}
}

// popWithin pops all that is active within a time.
func popWithin(t *testing.T, q *queue.Queue, d time.Duration) []*queue.Item {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), d)
	defer cancel()
	return q.Pop(ctx, 100)
}

func names(items []*queue.Item) []string {
	var out []string
	for _, it := range items {
		out = append(out, it.Pod.Object.Name)
	}
	return out
}

func always(*core.Pod) bool { return true }

func TestOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := queue.New()
		for _, p := range []*corev1.Pod{pod("old", 0), pod("high", 5), pod("new", 0)} {
			q.Add(p)
			time.Sleep(time.Millisecond)
		}
		if got, want := names(popWithin(t, q, time.Second)), []string{"high", "old", "new"}; !slices.Equal(got, want) {
			t.Errorf("popped %v, want %v", got, want)
		}
	})
}

func TestLimitLeavesTheRest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := queue.New()
		for _, n := range []string{"a", "b", "c"} {
			q.Add(pod(n, 0))
		}
		if got := q.Pop(t.Context(), 2); len(got) != 2 {
			t.Errorf("popped %v", names(got))
		}
		if got := names(q.Pop(t.Context(), 2)); !slices.Equal(got, []string{"c"}) {
			t.Errorf("then %v", got)
		}
	})
}

func TestUnschedulablePodIsRetriedOnWakeUpdateOrTimeout(t *testing.T) {
	for _, tc := range []struct {
		name   string
		end    func(*queue.Queue)
		within time.Duration
		comes  bool
	}{
		{"nothing", func(*queue.Queue) {}, 4 * time.Minute, false},
		{"time", func(*queue.Queue) {}, 6 * time.Minute, true},
		{"wake", func(q *queue.Queue) { q.Wake(always) }, time.Millisecond, true},
		{"wake of others", func(q *queue.Queue) { q.Wake(func(*core.Pod) bool { return false }) }, 4 * time.Minute, false},
		{"review", func(q *queue.Queue) { q.Recheck(); time.Sleep(20 * time.Second); q.Recheck() }, 11 * time.Second, true},
		{"not at once", func(q *queue.Queue) { q.Recheck() }, 29 * time.Second, false},
		{"status changed", func(q *queue.Queue) {
			p := pod("p", 0)
			p.Status.Message = "x"
			q.Update(p)
		}, 4 * time.Minute, false},
		{"spec changed", func(q *queue.Queue) {
			p := pod("p", 0)
			p.Spec.NodeSelector = map[string]string{"a": "b"}
			q.Update(p)
		}, time.Millisecond, true},
		{"labels changed", func(q *queue.Queue) {
			p := pod("p", 0)
			p.Labels = map[string]string{"a": "b"}
			q.Update(p)
		}, time.Millisecond, true},
		{"deleted", func(q *queue.Queue) { q.Delete("p") }, 10 * time.Minute, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				q := queue.New()
				q.Add(pod("p", 0))
				q.AddUnschedulable(popWithin(t, q, time.Second)[0])
				tc.end(q)
				if got := popWithin(t, q, tc.within); (len(got) == 1) != tc.comes {
					t.Errorf("came back: %v, want %v", names(got), tc.comes)
				}
			})
		})
	}
}

// TestWakeActivatesOnlyMatchingPods has other pods come, and wakes for others while the pod is placed.
func TestWakeActivatesOnlyMatchingPods(t *testing.T) {
	apart := func(name, from string) *corev1.Pod {
		p := pod(name, 0)
		p.Labels = map[string]string{"app": name}
		p.Spec.Affinity = &corev1.Affinity{PodAntiAffinity: &corev1.PodAntiAffinity{RequiredDuringSchedulingIgnoredDuringExecution: []corev1.PodAffinityTerm{{
			TopologyKey: "zone", LabelSelector: &metav1.LabelSelector{MatchLabels: map[string]string{"app": from}}}}}}
		return p
	}
	for name, tc := range map[string]struct {
		waits, changed *corev1.Pod
		comes          bool
	}{
		"a stranger":         {apart("p", "q"), apart("r", "s"), false},
		"whom it avoids":     {apart("p", "q"), apart("q", "s"), true},
		"who avoids it":      {apart("p", "q"), apart("r", "p"), true},
		"who avoids it only": {pod("p", 0), apart("r", ""), false},
	} {
		for _, meanwhile := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				q := queue.New()
				q.Add(tc.waits)
				it := popWithin(t, q, time.Second)[0]
				if !meanwhile {
					q.AddUnschedulable(it)
				}
				q.WakeAffected(tc.changed)
				if meanwhile {
					q.AddUnschedulable(it)
				}
				if got := popWithin(t, q, 4*time.Minute); (len(got) == 1) != tc.comes {
					t.Errorf("%s, while the pod is placed %v: came back %v, want %v", name, meanwhile, names(got), tc.comes)
				}
			})
		}
	}
}

// TestChangesWhilePoppedCount gives back pods that were judged by what was.
func TestChangesWhilePoppedCount(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := queue.New()
		q.Add(pod("p", 0))
		it := popWithin(t, q, time.Second)[0]
		q.Wake(always)
		q.AddUnschedulable(it)
		if got := popWithin(t, q, time.Second); len(got) != 1 {
			t.Error("a wake while the pod was popped was lost")
		}
		changed := pod("p", 0)
		changed.Spec.NodeSelector = map[string]string{"a": "b"}
		if !q.Update(changed) || it.Pod.Object.Spec.NodeSelector != nil {
			t.Error("a popped pod was changed under its user, or the change not taken")
		}
		q.AddUnschedulable(it)
		got := popWithin(t, q, time.Second)
		if len(got) != 1 || got[0].Pod.Object.Spec.NodeSelector == nil {
			t.Error("a change while the pod was popped was lost")
		}
		q.Delete("p")
		q.AddUnschedulable(it)
		q.Retry(it)
		if got := popWithin(t, q, time.Hour); got != nil {
			t.Error("a pod deleted while popped came back")
		}
	})
}

func TestRetryBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := queue.New()
		q.Add(pod("p", 0))
		it := popWithin(t, q, time.Second)[0]
		for _, want := range []time.Duration{100, 200, 400, 800, 1600, 3200, 6400, 10000, 10000} {
			begun := time.Now()
			q.Retry(it)
			q.Wake(always)
			it = popWithin(t, q, time.Minute)[0]
			if took := time.Since(begun); took != want*time.Millisecond {
				t.Errorf("came back after %s, want %d ms", took, want)
			}
		}
	})
}

func TestPopEndsWithItsContext(t *testing.T) {
	q := queue.New()
	q.Add(pod("p", 0))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if got := q.Pop(ctx, 1); got != nil {
		t.Errorf("popped %v for one that was told to stop", names(got))
	}
	if active, _ := q.Len(); active != 1 {
		t.Errorf("%d pods left, want the one", active)
	}
}

// TestMinInterval has many changes wake a pod that is not to be tried each time.
func TestMinInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := queue.New()
		q.Add(pod("p", 0))
		tried := 0
		for begin := time.Now(); time.Since(begin) < 10*time.Second; time.Sleep(10 * time.Millisecond) {
			for _, it := range popWithin(t, q, time.Millisecond) {
				tried++
				it.MinInterval = 500 * time.Millisecond
				q.AddUnschedulable(it)
			}
			q.Wake(always)
		}
		if tried < 10 || tried > 21 {
			t.Errorf("tried %d times in 10 s", tried)
		}
	})
}

func TestPopMatching(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := queue.New()
		for _, n := range []string{"a", "b", "c", "d"} {
			q.Add(pod(n, 0))
		}
		popped := q.Pop(t.Context(), 2)
		q.AddUnschedulable(popped[0])
		got, away := q.PopMatching(func(p *corev1.Pod) bool { return p.Name != "d" })
		if !slices.Equal(names(got), []string{"a", "c"}) || !slices.Equal(away, []types.UID{"b"}) {
			t.Errorf("gathered %v, and %v are away", names(got), away)
		}
	})
}
