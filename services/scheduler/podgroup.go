package scheduler

import (
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	schedulingv1beta1 "k8s.io/api/scheduling/v1beta1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/process/panics"
	"github.com/musterhq/muster/services/scheduler/cache"
	"github.com/musterhq/muster/services/scheduler/core"
	"github.com/musterhq/muster/services/scheduler/queue"
)

// groupRetryInterval is the minimum time between attempts for a PodGroup: many events help one of its pods,
// but few help all of them. A group that is slow to schedule is retried less often.
const groupRetryInterval = 500 * time.Millisecond

// groupChanged retries the pods that may have been waiting for a PodGroup.
func (s *Scheduler) groupChanged(old, now *schedulingv1beta1.PodGroup) {
	if now == nil {
		s.cache.RemoveGroup(old)
		return
	}
	s.cache.SetGroup(now)
	if old == nil || now.Generation != old.Generation {
		s.wakeGroup(now.Namespace + "/" + now.Name)
	}
}

func (s *Scheduler) wakeGroup(name string) {
	s.queue.Wake(func(p *core.Pod) bool { return cache.GroupOf(p.Object) == name })
}

// choose finds nodes for pods. A pod in a PodGroup is placed with all pending pods of that group. The
// returned items are in the order of the results.
func (s *Scheduler) choose(items []*queue.Item) ([]*queue.Item, []core.Result) {
	var order []*queue.Item
	var out []core.Result
	var independent []*queue.Item
	place := func(items []*queue.Item, by func([]*core.Pod) []core.Result) {
		pods := make([]*core.Pod, len(items))
		for i, it := range items {
			pods[i] = it.Pod
		}
		order, out = append(order, items...), append(out, by(pods)...)
	}
	// An assumed pod waits for its volumes or devices. Its group has already been placed.
	groups, popped := make([]string, len(items)), map[string][]*queue.Item{}
	for i, it := range items {
		if group := cache.GroupOf(it.Pod.Object); group != "" && !s.cache.Assumed(it.Pod.Object.UID) {
			groups[i], popped[group] = group, append(popped[group], it)
		}
	}
	seen := map[string]bool{}
	for i, it := range items {
		group := groups[i]
		switch {
		case group == "":
			independent = append(independent, it)
			continue
		case seen[group]:
			continue
		}
		seen[group] = true
		place(independent, s.cache.Place)
		independent = nil
		members, whole := s.members(group, popped[group])
		begin := time.Now()
		place(members, func(pods []*core.Pod) []core.Result {
			if !whole || !s.groups.HasSynced() { // This can take long during an upgrade, and must not block other pods.
				return slices.Repeat([]core.Result{{RetrySoon: true}}, len(pods))
			}
			return s.placeGroup(group, pods)
		})
		for _, it := range members {
			it.MinInterval = max(groupRetryInterval, 10*time.Since(begin))
		}
	}
	place(independent, s.cache.Place)
	return order, out
}

// members returns a group's popped pods and, for a gang, its other pending pods. whole is false while the
// previous attempt's failure is still being reported for some pods.
func (s *Scheduler) members(group string, popped []*queue.Item) (out []*queue.Item, whole bool) {
	if s.independent(group) {
		return popped, true
	}
	rest, away := s.queue.PopMatching(func(pod *corev1.Pod) bool { return cache.GroupOf(pod) == group && !s.cache.Assumed(pod.UID) })
	whole = !slices.ContainsFunc(away, func(uid types.UID) bool {
		return !slices.ContainsFunc(popped, func(it *queue.Item) bool { return it.Pod.Object.UID == uid })
	})
	return append(popped, rest...), whole
}

// independent reports whether a group's pods no longer have to start together. Such a group can be large.
func (s *Scheduler) independent(name string) bool {
	namespace, group, _ := strings.Cut(name, "/")
	g, ok := s.groups.Get(namespace, group)
	return ok && minCountOf(g)-s.cache.ScheduledInGroup(name) <= 1
}

// placeGroup places a group's pending pods according to its scheduling policy.
// After a panic, the group is treated as unschedulable, so that other pods are still placed.
func (s *Scheduler) placeGroup(name string, pods []*core.Pod) (results []core.Result) {
	defer func() {
		if cause := recover(); cause != nil {
			err := panics.Report(s.log, "placing PodGroup "+name, cause)
			for _, p := range pods {
				s.cache.Forget(p.Object.UID)
			}
			results = slices.Repeat([]core.Result{{Total: s.nodes.Len(), Blocked: err.Error()}}, len(pods))
		}
	}()
	waiting := make([]*corev1.Pod, len(pods))
	for i, p := range pods {
		waiting[i] = p.Object
	}
	missing, why := s.missing(name, waiting)
	switch {
	case why.blocked != "":
		return slices.Repeat([]core.Result{{Total: len(s.nodes.List()), Blocked: why.blocked}}, len(pods))
	case missing > 1:
		return s.cache.PlaceGang(pods, missing)
	}
	return s.cache.Place(pods)
}
