package daemonset_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/daemonset"
)

// tally is what there is of the set on the nodes that should run it.
type tally struct {
	desired, unavailable int
	surging              int // nodes whose old pod is available and whose new one is not yet
}

func (s *sim) tally(rt *rapid.T, surge bool) tally {
	placement, sum := daemonset.PlacementOf(s.set), tally{}
	for _, node := range s.nodes {
		run, _ := placement.On(node)
		var stay, old, serving int
		for _, pod := range s.pods {
			if (pod.Spec.NodeName != node.Name && (pod.Spec.NodeName != "" || target(pod) != node.Name)) || pod.DeletionTimestamp != nil {
				continue
			}
			stay++
			if pod.Status.Phase == corev1.PodRunning {
				serving++
				if pod.Labels[hashLabel] != s.image() {
					old++
				}
			}
		}
		if stay > 2 || (stay > 1 && !surge) {
			rt.Fatalf("%d pods stay on %s: %s", stay, node.Name, s)
		}
		if stay == 2 && old == 1 && serving == 1 {
			sum.surging++
		}
		if run {
			sum.desired++
			if serving == 0 {
				sum.unavailable++
			}
		}
	}
	return sum
}

func target(pod *corev1.Pod) string {
	return pod.Spec.Affinity.NodeAffinity.RequiredDuringSchedulingIgnoredDuringExecution.NodeSelectorTerms[0].MatchFields[0].Values[0]
}

// TestRolloutIsSafe lets nodes come, go, fail and be tainted, pods fail and be deleted, and
// templates change, at random. No decision makes more nodes go without the set than are
// allowed to; nodes never have two pods that stay, but for those of a surge within its
// limit; and when all is quiet every node has the pod that it should.
func TestRolloutIsSafe(t *testing.T) {
	randtest.Check(t, func(rt *rapid.T) {
		zero, limit := intstr.FromInt32(0), limitFrom(rt)
		surge := rapid.Bool().Draw(rt, "surge")
		strategy := rolling(zero, limit)
		if surge {
			strategy = rolling(limit, zero)
		}
		s := newSim(t, rapid.IntRange(1, 8).Draw(rt, "nodes"), strategy)
		if !surge {
			s.set.Spec.MinReadySeconds = rapid.SampledFrom([]int32{0, 10}).Draw(rt, "minReadySeconds")
		}
		s.settle()
		for i := range rapid.IntRange(1, 80).Draw(rt, "steps") {
			s.now = s.now.Add(time.Second)
			what := rapid.SampledFrom([]string{"decide", "decide", "decide", "decide", "act", "act", "act", "image", "node", "taint", "untaint", "pod"}).Draw(rt, fmt.Sprint("action", i))
			if what != "decide" {
				s.random(rt, what)
				continue
			}
			before := s.tally(rt, surge)
			s.decide()
			after := s.tally(rt, surge)
			allowed, err := intstr.GetScaledValueFromIntOrPercent(&limit, after.desired, true)
			if err != nil {
				rt.Fatal(err)
			}
			if (surge && (after.unavailable > before.unavailable || after.surging > max(before.surging, allowed))) ||
				(!surge && after.unavailable > max(before.unavailable, allowed)) {
				rt.Fatalf("with a limit of %d, surge %t, %+v became %+v: %s", allowed, surge, before, after, s)
			}
		}
		s.calm()
		for range s.nodes {
			s.settle()
			s.now = s.now.Add(10 * time.Second)
		}
		s.settle()
		if end := s.tally(rt, surge); end.unavailable > 0 || len(s.pods) != len(s.nodes) ||
			slices.ContainsFunc(s.pods, func(p *corev1.Pod) bool { return p.Labels[hashLabel] != s.image() }) {
			rt.Fatalf("the rollout ends with %s", s)
		}
	})
}

func limitFrom(rt *rapid.T) intstr.IntOrString {
	if rapid.Bool().Draw(rt, "in percent") {
		return intstr.FromString(fmt.Sprintf("%d%%", rapid.IntRange(1, 100).Draw(rt, "limit")))
	}
	return intstr.FromInt32(rapid.Int32Range(1, 4).Draw(rt, "limit"))
}

// random changes something that the controller has no say in.
func (s *sim) random(rt *rapid.T, what string) {
	node := rapid.SampledFrom(s.nodes).Draw(rt, "node")
	switch what {
	case "image":
		s.set.Spec.Template.Spec.Containers[0].Image = rapid.SampledFrom([]string{"v1", "v2", "v3", "bad"}).Draw(rt, "image")
		s.set.Generation++
	case "node":
		if len(s.nodes) < 10 {
			s.sequence++
			s.join(fmt.Sprintf("late%d", s.sequence))
		}
	case "taint":
		node.Spec.Taints = []corev1.Taint{{Key: rapid.SampledFrom([]string{"a", corev1.TaintNodeNotReady}).Draw(rt, "key"),
			Effect: rapid.SampledFrom([]corev1.TaintEffect{corev1.TaintEffectNoExecute, corev1.TaintEffectNoSchedule}).Draw(rt, "effect")}}
	case "untaint":
		node.Spec.Taints = nil
	case "act", "pod":
		if len(s.pods) == 0 {
			return
		}
		pod := rapid.SampledFrom(s.pods).Draw(rt, "pod")
		switch i := s.index(pod); {
		case what == "act":
			s.act(pod)
		case pod.Spec.NodeName == "" || pod.DeletionTimestamp != nil:
		case rapid.Bool().Draw(rt, "deleted"):
			s.end(pod)
		default:
			pod = pod.DeepCopy()
			s.become(pod, corev1.PodFailed)
			s.pods[i] = pod
		}
	}
}

// calm takes all hindrances away.
func (s *sim) calm() {
	for _, n := range s.nodes {
		n.Spec.Taints = nil
	}
	s.set.Spec.Template.Spec.Containers[0].Image = "v4"
	s.waits = map[string]time.Duration{}
}
