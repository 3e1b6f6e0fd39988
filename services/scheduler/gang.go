package scheduler

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	helpers "k8s.io/component-helpers/scheduling/corev1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/services/scheduler/cache"
	"github.com/musterhq/muster/services/scheduler/core"
)

// obstacle is the reason why no pod of a group can start regardless of capacity, with a remedy.
type obstacle struct {
	blocked, advice string
}

// missing returns how many more pods of a group must start together, in addition to those that have a node.
func (s *Scheduler) missing(name string, waiting []*corev1.Pod) (int, obstacle) {
	namespace, group, _ := strings.Cut(name, "/")
	g, ok := s.groups.Get(namespace, group)
	if !ok {
		return 0, obstacle{blocked: fmt.Sprintf("PodGroup %q does not exist", group), advice: s.missingGroupAdvice(namespace, group)}
	}
	priority := ptr.Deref(g.Spec.Priority, 0)
	for _, p := range waiting {
		if own := helpers.PodPriority(p); own != priority {
			return 0, obstacle{
				blocked: fmt.Sprintf("pod %q has priority %d, but its PodGroup %q has priority %d", p.Name, own, group, priority),
				advice:  "give the PodGroup and its pods the same priorityClassName; you must recreate both",
			}
		}
	}
	minCount := minCountOf(g)
	missing := minCount - s.cache.ScheduledInGroup(name)
	if more := missing - len(waiting); more > 0 {
		return missing, obstacle{
			blocked: fmt.Sprintf("PodGroup %q has fewer pods than its minCount of %d", group, minCount),
			advice:  fmt.Sprintf("create %d more pod(s) with the schedulingGroup %q, or lower the minCount of the PodGroup to %d", more, group, minCount-more),
		}
	}
	return missing, obstacle{}
}

// minCountOf returns the minimum number of pods with which a group can run.
func minCountOf(g *schedulingv1beta1.PodGroup) int {
	if gang := g.Spec.SchedulingPolicy.Gang; gang != nil {
		return int(gang.MinCount)
	}
	return 1
}

// missingGroupAdvice returns the remedy for a pod whose PodGroup does not exist.
func (s *Scheduler) missingGroupAdvice(namespace, group string) string {
	var names []string
	for _, g := range s.groups.List() {
		if g.Namespace == namespace {
			names = append(names, g.Name)
		}
	}
	text := fmt.Sprintf("create the PodGroup %q in the namespace %q", group, namespace)
	slices.Sort(names)
	if len(names) > 0 {
		const few = 5
		text += ", or recreate the pod with an existing PodGroup: " + strings.Join(names[:min(len(names), few)], ", ")
	}
	return text
}

// explain evaluates every node for a pod, taking its PodGroup into account.
func (s *Scheduler) explain(pod *corev1.Pod) ([]core.Verdict, core.Result) {
	// Evaluate the pod as if it were unscheduled: its current node is not a constraint.
	free := pod.DeepCopy()
	free.Spec.NodeName = ""
	name := cache.GroupOf(pod)
	if name == "" || !needsScheduling(pod) || s.cache.Assumed(pod.UID) {
		return s.cache.Explain(core.NewPod(free))
	}
	waiting := []*corev1.Pod{pod}
	var others []*core.Pod
	for _, p := range s.pods.List() {
		if cache.GroupOf(p) == name && needsScheduling(p) && p.UID != pod.UID {
			waiting, others = append(waiting, p), append(others, core.NewPod(p))
		}
	}
	missing, why := s.missing(name, waiting)
	if why.blocked == "" && missing > 1 {
		return s.cache.ExplainGang(core.NewPod(free), others, missing)
	}
	verdicts, res := s.cache.Explain(core.NewPod(free))
	if why.blocked != "" {
		res = core.Result{Total: res.Total, Blocked: why.blocked}
		if why.advice != "" {
			res.Advice = []string{why.advice}
		}
	}
	return verdicts, res
}
