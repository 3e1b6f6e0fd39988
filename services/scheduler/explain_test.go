package scheduler_test

import (
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/musterhq/muster/internal/security/access"
	schedulerv1 "github.com/musterhq/muster/proto/muster/scheduler/v1"
	"github.com/musterhq/muster/services/scheduler"
)

func TestExplain(t *testing.T) {
	inBubble(t, func(f *fixture) {
		t := f.T
		create(f, node("a", "1"), node("b", "4"), node("c", "8"))
		leader, _ := f.start("a")
		standby, _ := f.start("b")
		create(f, pod("bound", "2"), pod("stuck", "9"))
		time.Sleep(time.Second)
		for _, s := range []*scheduler.Scheduler{leader, standby} {
			resp, err := s.Explain(t.Context(), &schedulerv1.ExplainRequest{Namespace: "default", Name: "bound"})
			if err != nil {
				t.Fatal(err)
			}
			if resp.NodeName != "c" || resp.Leading != s.Leading() || resp.Message != "Successfully assigned default/bound to c" {
				t.Errorf("bound: %v", resp)
			}
			if len(resp.Nodes) != 3 || resp.Nodes[0].Node != "c" || !resp.Nodes[0].Feasible || len(resp.Nodes[0].Scores) == 0 ||
				resp.Nodes[2].Node != "a" || !slices.Equal(resp.Nodes[2].Reasons, []string{"Insufficient cpu"}) {
				t.Errorf("bound: %v", resp.Nodes)
			}
			resp, err = s.Explain(t.Context(), &schedulerv1.ExplainRequest{Namespace: "default", Name: "stuck"})
			if err != nil || resp.NodeName != "" || resp.Message != "0/3 nodes are available: 3 Insufficient cpu." ||
				!slices.Equal(resp.Advice, []string{"lower the pod's cpu request from 9 to 6 (available on c), or add a node with 9 allocatable cpu"}) {
				t.Errorf("stuck: %v, %v", resp, err)
			}
		}
	})
}

func TestGatedPodGetsAnEvent(t *testing.T) {
	inBubble(t, func(f *fixture) {
		t := f.T
		create(f, node("a", "1"))
		leader, _ := f.start("a")
		_, _ = f.start("b")
		held := pod("held", "1")
		held.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: "example.com/quota"}, {Name: "example.com/data"}}
		create(f, held)
		time.Sleep(time.Second)
		const why = "Scheduling is blocked due to non-empty scheduling gates: example.com/quota, example.com/data"
		resp, err := leader.Explain(t.Context(), &schedulerv1.ExplainRequest{Namespace: "default", Name: "held"})
		if err != nil || resp.Message != why {
			t.Errorf("explained by %v, %v", resp, err)
		}
		if got := f.events("held"); !slices.Equal(got, []string{"Normal SchedulingGated: " + why + " x1"}) {
			t.Errorf("events %q", got)
		}
	})
}

// What is on its way is told before what else would help, and nothing about other schedulers' pods.
func TestAdviceOfWaitingPods(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"))
		create(f, pod("one", "4"))
		s, _ := f.start("a")
		foreign := pod("foreign", "9")
		foreign.Spec.SchedulerName = "other"
		create(f, important("p", "4", 10), foreign)
		f.waits("p", "a")
		for name, want := range map[string][]string{
			"p":       {"wait for the preempted pods to terminate on a, the pod's nominated node", "free 4 of cpu on a"},
			"foreign": nil,
		} {
			resp, err := s.Explain(f.Context(), &schedulerv1.ExplainRequest{Namespace: "default", Name: name})
			if err != nil || !slices.Equal(resp.Advice, want) {
				f.Errorf("%s: advises %q, %v; want %q", name, resp.GetAdvice(), err, want)
			}
		}
	})
}

// The test cluster grants users nothing.
func TestExplainOfACompletedPodWithoutANode(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, node("a", "4"))
		create(f, pod("p", "1"))
		updateStatus(f, "default", "p", func(p *corev1.Pod) { p.Status.Phase = corev1.PodSucceeded })
		s, _ := f.start("s")
		resp, err := s.Explain(f.Context(), &schedulerv1.ExplainRequest{Namespace: "default", Name: "p"})
		if resp.GetMessage() != "The pod has terminated, so it needs no node." {
			f.Errorf("%v, %v", resp, err)
		}
	})
}

func TestExplainNeedsPermission(t *testing.T) {
	inBubble(t, func(f *fixture) {
		create(f, pod("secret", "1"))
		s, _ := f.start("a")
		ctx := access.WithUser(f.Context(), access.User{Name: "eve"})
		if resp, err := s.Explain(ctx, &schedulerv1.ExplainRequest{Namespace: "default", Name: "secret"}); err == nil {
			f.Errorf("a user without permissions got %v", resp)
		}
	})
}
