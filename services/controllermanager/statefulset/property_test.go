package statefulset_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"pgregory.net/rapid"

	"github.com/musterhq/muster/internal/testing/randtest"
	"github.com/musterhq/muster/services/controllermanager/statefulset"
)

// TestHistoriesAreSafe lets pods start, fail and be deleted, claims be deleted, and the set be
// scaled and changed, at random. There are never two pods of an ordinal; an update makes no
// more pods unavailable than it may; a set that keeps order does so; and when all is quiet it
// has the pods that it should.
func TestHistoriesAreSafe(t *testing.T) {
	randtest.Check(t, func(rt *rapid.T) {
		s := newSim(t, rapid.IntRange(0, 5).Draw(rt, "replicas"))
		spec := &s.set.Spec
		s.change(t, map[string]string{"claims": "data"})
		if rapid.Bool().Draw(rt, "parallel") {
			spec.PodManagementPolicy = appsv1.ParallelPodManagement
		}
		limit := rapid.IntRange(1, 3).Draw(rt, "max unavailable")
		spec.UpdateStrategy.RollingUpdate.MaxUnavailable = new(intstr.FromInt(limit))
		s.settle()
		for i := range rapid.IntRange(1, 80).Draw(rt, "steps") {
			what := rapid.SampledFrom([]string{"decide", "decide", "decide", "decide", "act", "act", "act", "act", "pod", "image", "replicas", "start", "partition", "retention", "claim"}).Draw(rt, fmt.Sprint("action", i))
			if what != "decide" {
				s.random(rt, what)
				continue
			}
			before, was := slices.Clone(s.pods), s.String()
			if err := s.check(before, s.decide(), limit); err != nil {
				rt.Fatalf("%v: %s became %s", err, was, s)
			}
		}
		spec.Template.Spec.Containers[0].Image, spec.UpdateStrategy.RollingUpdate.Partition = "v4", nil
		s.waits = map[int]time.Duration{}
		for range 8 { // Running pods become ready, and a user deletes the pods that cannot start.
			s.settle()
			for i, pod := range s.pods {
				if pod.Status.Phase == corev1.PodPending {
					s.end(pod)
				}
				if pod.Status.Phase == corev1.PodRunning {
					pod = pod.DeepCopy()
					s.become(pod, corev1.PodRunning, true)
					s.pods[i] = pod
				}
			}
		}
		s.settle()
		first, want := int(ptr.Deref(spec.Ordinals, appsv1.StatefulSetOrdinals{}).Start), []string{}
		for n := range int(*spec.Replicas) {
			want = append(want, fmt.Sprintf("%d:v4", first+n))
		}
		if got := strings.TrimPrefix(s.String(), "none"); got != strings.Join(want, " ") || s.set.Status.CurrentRevision != "v4" {
			rt.Fatalf("the history ends with %s at %s, not with %v", got, s.set.Status.CurrentRevision, want)
		}
	})
}

// check compares the pods before and after a decision.
func (s *sim) check(before []*corev1.Pod, plan statefulset.Plan, limit int) error {
	first := int(ptr.Deref(s.set.Spec.Ordinals, appsv1.StatefulSetOrdinals{}).Start)
	end := first + int(*s.set.Spec.Replicas)
	member := func(pod *corev1.Pod) bool { return first <= ordinal(pod) && ordinal(pod) < end }
	serving := func(pods []*corev1.Pod) (n int) {
		for _, pod := range pods {
			if member(pod) && pod.DeletionTimestamp == nil && ready(pod) {
				n++
			}
		}
		return n
	}
	for i, pod := range s.pods {
		if i > 0 && pod.Name == s.pods[i-1].Name {
			return fmt.Errorf("two pods are %s", pod.Name)
		}
	}
	partition := first + int(ptr.Deref(s.set.Spec.UpdateStrategy.RollingUpdate.Partition, 0))
	for _, pod := range plan.Delete {
		if member(pod) && ordinal(pod) < partition && pod.Status.Phase != corev1.PodFailed {
			return fmt.Errorf("%s is deleted below the partition", pod.Name)
		}
	}
	for _, pod := range plan.Create {
		if !member(pod) {
			return fmt.Errorf("%s is too many", pod.Name)
		}
		if claim := s.claims["data-"+pod.Name]; claim == nil || claim.DeletionTimestamp != nil {
			return fmt.Errorf("%s lacks its claim", pod.Name)
		}
	}
	if was, is := serving(before), serving(s.pods); is < was && end-first-is > limit {
		return fmt.Errorf("%d of %d serve", is, end-first)
	}
	if s.set.Spec.PodManagementPolicy == appsv1.ParallelPodManagement {
		return nil
	}
	return s.checkOrder(before, plan, first, member)
}

// checkOrder sees to it that pods are made when those before are ready, and that of too many
// the last goes first, when all that should be there are ready.
func (s *sim) checkOrder(before []*corev1.Pod, plan statefulset.Plan, first int, member func(*corev1.Pod) bool) error {
	prefix := first
	for _, pod := range before {
		if ordinal(pod) == prefix && pod.DeletionTimestamp == nil && ready(pod) {
			prefix++
		}
	}
	if len(plan.Create) > 1 || (len(plan.Create) == 1 && ordinal(plan.Create[0]) != prefix) {
		return fmt.Errorf("%d pods are made, and %d is next", len(plan.Create), prefix)
	}
	for _, gone := range plan.Delete {
		if member(gone) && gone.Status.Phase == corev1.PodRunning && !ready(gone) {
			return fmt.Errorf("%s is deleted while it may be recovering", gone.Name)
		}
		if member(gone) {
			continue
		}
		for _, pod := range before {
			if (member(pod) && !ready(pod)) || (!member(pod) && ordinal(pod) > ordinal(gone)) {
				return fmt.Errorf("%s goes before %s", gone.Name, pod.Name)
			}
		}
	}
	return nil
}

// random changes something that the controller has no say in.
func (s *sim) random(rt *rapid.T, what string) {
	spec := &s.set.Spec
	switch what {
	case "image":
		spec.Template.Spec.Containers[0].Image = rapid.SampledFrom([]string{"v1", "v2", "v3", "bad", "slow"}).Draw(rt, "image")
	case "replicas":
		spec.Replicas = new(rapid.Int32Range(0, 5).Draw(rt, "replicas"))
	case "start":
		spec.Ordinals = &appsv1.StatefulSetOrdinals{Start: rapid.Int32Range(0, 2).Draw(rt, "start")}
	case "partition":
		spec.UpdateStrategy.RollingUpdate.Partition = new(rapid.Int32Range(0, 4).Draw(rt, "partition"))
	case "retention":
		spec.PersistentVolumeClaimRetentionPolicy = &appsv1.StatefulSetPersistentVolumeClaimRetentionPolicy{
			WhenScaled: rapid.SampledFrom([]appsv1.PersistentVolumeClaimRetentionPolicyType{"Delete", "Retain"}).Draw(rt, "when scaled")}
	case "claim": // It stays until its pod is gone.
		if len(s.pods) > 0 {
			s.ending(rapid.SampledFrom(s.pods).Draw(rt, "claim of"))
		}
	case "act", "pod":
		if len(s.pods) > 0 {
			s.randomPod(rt, what, rapid.SampledFrom(s.pods).Draw(rt, "pod"))
		}
	}
}

func (s *sim) ending(pod *corev1.Pod) {
	if c := s.claims["data-"+pod.Name]; c != nil {
		c = c.DeepCopy()
		c.DeletionTimestamp, s.claims[c.Name] = new(pod.CreationTimestamp), c
	}
}

func (s *sim) randomPod(rt *rapid.T, what string, pod *corev1.Pod) {
	i := s.index(pod)
	switch {
	case what == "act":
		s.act(pod)
	case pod.DeletionTimestamp != nil:
	case rapid.Bool().Draw(rt, "deleted"):
		s.end(pod)
	default:
		pod = pod.DeepCopy()
		s.become(pod, rapid.SampledFrom([]corev1.PodPhase{corev1.PodFailed, corev1.PodRunning}).Draw(rt, "phase"), false)
		s.pods[i] = pod
	}
}
