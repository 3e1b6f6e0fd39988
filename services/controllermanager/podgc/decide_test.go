package podgc_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/podgc"
)

var now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func pod(node string, phase corev1.PodPhase) *corev1.Pod {
	return &corev1.Pod{Name: "p", CreationTimestamp: metav1.NewTime(now), Spec: corev1.PodSpec{NodeName: node}, Status: corev1.PodStatus{Phase: phase}}
}

func ending(p *corev1.Pod, grace int64) *corev1.Pod {
	p.DeletionTimestamp, p.DeletionGracePeriodSeconds = new(metav1.NewTime(now)), &grace
	return p
}

func node(ready corev1.ConditionStatus, taints ...string) *corev1.Node {
	n := &corev1.Node{Status: corev1.NodeStatus{Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: ready}}}}
	for _, key := range taints {
		n.Spec.Taints = append(n.Spec.Taints, corev1.Taint{Key: key, Effect: corev1.TaintEffectNoExecute})
	}
	return n
}

func TestAbandoned(t *testing.T) {
	dead := node(corev1.ConditionUnknown, corev1.TaintNodeOutOfService)
	for name, tc := range map[string]struct {
		pod  *corev1.Pod
		node *corev1.Node
		want podgc.Cause
	}{
		"waits for a node":                 {pod("", corev1.PodPending), nil, ""},
		"to go before it had a node":       {ending(pod("", corev1.PodPending), 0), nil, podgc.NeverScheduled},
		"the same, told already":           {ending(pod("", corev1.PodFailed), 0), nil, ""},
		"runs":                             {pod("n", corev1.PodRunning), node(corev1.ConditionTrue), ""},
		"ends, its node will say when":     {ending(pod("n", corev1.PodRunning), 30), node(corev1.ConditionUnknown), ""},
		"runs on a node that is gone":      {pod("n", corev1.PodRunning), nil, podgc.NodeGone},
		"ended on a node that is gone":     {pod("n", corev1.PodSucceeded), nil, podgc.NodeGone},
		"was ending as its node went":      {ending(pod("n", corev1.PodRunning), 30), nil, podgc.NodeGone},
		"the same, told, held by somebody": {ending(pod("n", corev1.PodFailed), 0), nil, ""},
		"stays on a node out of service":   {pod("n", corev1.PodRunning), dead, ""},
		"to go from a node out of service": {ending(pod("n", corev1.PodRunning), 30), dead, podgc.NodeOutOfService},
		"to go from one that lives yet":    {ending(pod("n", corev1.PodRunning), 30), node(corev1.ConditionTrue, corev1.TaintNodeOutOfService), ""},
	} {
		if got := podgc.Abandoned(tc.pod, tc.node); got != tc.want {
			t.Errorf("%s: %q, want %q", name, got, tc.want)
		}
	}
}

// TestExcess lets random pods end: as many as the threshold stay, and none that stays
// would have to go before one that goes.
func TestExcess(t *testing.T) {
	randtest.Check(t, func(rt *rapid.T) {
		var ended []*corev1.Pod
		for i := range rapid.IntRange(0, 30).Draw(rt, "pods") {
			p := pod("n", corev1.PodFailed)
			p.Name, p.CreationTimestamp = fmt.Sprint(i), metav1.NewTime(now.Add(time.Duration(rapid.IntRange(0, 10).Draw(rt, "age"))*time.Second))
			if rapid.Bool().Draw(rt, "evicted") {
				p.Status.Reason = "Evicted"
			}
			ended = append(ended, p)
		}
		threshold := rapid.IntRange(-1, 30).Draw(rt, "threshold")
		gone := podgc.Excess(ended, threshold)
		want := max(0, len(ended)-threshold)
		if threshold <= 0 {
			want = 0
		}
		if len(gone) != want {
			rt.Fatalf("%d of %d go, with a threshold of %d", len(gone), len(ended), threshold)
		}
		for _, stays := range ended {
			if slices.Contains(gone, stays) {
				continue
			}
			for _, p := range gone {
				if same := p.Status.Reason == stays.Status.Reason; (same && stays.CreationTimestamp.Before(&p.CreationTimestamp)) || (!same && stays.Status.Reason == "Evicted") {
					rt.Fatalf("%v %q stays, and %v %q goes", stays.CreationTimestamp, stays.Status.Reason, p.CreationTimestamp, p.Status.Reason)
				}
			}
		}
	})
}
