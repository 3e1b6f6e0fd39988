package replicaset

import (
	"cmp"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"

	"github.com/musterhq/muster/internal/model/numbering"
	"github.com/musterhq/muster/internal/model/podstate"
)

// Numbering is what a set with a numbering.Scheme needs to know besides its pods.
type Numbering struct {
	*numbering.Scheme
	// Total is the number of replicas that the Deployment asks for, or 0.
	Total int
	// Pending has the numbers of the created pods that the cache does not show yet.
	Pending []int
	// Siblings are the Deployment's other sets.
	Siblings []Sibling
}

// Sibling is another set of the same Deployment.
type Sibling struct {
	Set  *appsv1.ReplicaSet
	Pods []*corev1.Pod
}

// roster has the numbers of the replicas of a set and its siblings. In a rolling update, a new pod is the twin of an old
// pod, with the same number, and that old pod is the next to go. The zero value is for a set without numbers.
type roster struct {
	numbers numbering.Numbers
	// highest is the highest number that the workload needs.
	highest int
	// pods are the replicas, by number. They lack those that a sibling is about to delete.
	pods map[int][]*corev1.Pod
	// alone is true if no rollout or scaling is in progress.
	alone bool
}

func newRoster(o Observed, active []*corev1.Pod) roster {
	if o.Numbering == nil {
		return roster{}
	}
	r := rosterOf(o, o.Set, active)
	r.alone = r.highest == size(o.Set)
	for _, sibling := range o.Numbering.Siblings {
		replicas := slices.DeleteFunc(slices.Clone(sibling.Pods), func(pod *corev1.Pod) bool { return !podstate.Replica(pod) })
		r.alone = r.alone && len(replicas) == 0 && size(sibling.Set) == 0
		r.addSibling(o, sibling.Set, replicas)
	}
	return r
}

// rosterOf returns the roster of one set.
func rosterOf(o Observed, rs *appsv1.ReplicaSet, replicas []*corev1.Pod) roster {
	r := roster{numbers: o.Numbering.Numbers(replicas), highest: max(o.Numbering.Total, size(rs)), pods: map[int][]*corev1.Pod{}}
	r.add(replicas, r.numbers)
	return r
}

func (r roster) add(pods []*corev1.Pod, numbers numbering.Numbers) {
	for _, pod := range pods {
		r.pods[numbers[pod.Name]] = append(r.pods[numbers[pod.Name]], pod)
	}
}

// addSibling predicts the sibling's deletions, because a stop-first update scales both sets at nearly the same time. The new
// pod must not become the twin of a pod that stays.
func (r roster) addSibling(o Observed, rs *appsv1.ReplicaSet, replicas []*corev1.Pod) {
	theirs := Observed{Set: rs, Related: o.Related, Now: o.Now, roster: rosterOf(o, rs, replicas)}
	for number, pods := range r.pods {
		theirs.roster.pods[number] = append(theirs.roster.pods[number], pods...)
	}
	slices.SortStableFunc(replicas, theirs.compareLoss)
	r.add(replicas[max(len(replicas)-size(rs), 0):], theirs.roster.numbers)
}

func size(rs *appsv1.ReplicaSet) int { return int(ptr.Deref(rs.Spec.Replicas, 1)) }

// isNeeded reports whether a pod's number is one of the workload's.
func (r roster) isNeeded(pod *corev1.Pod) bool { return r.numbers[pod.Name] <= r.highest }

// hasReadyTwin reports whether another pod serves under a pod's number.
func (r roster) hasReadyTwin(pod *corev1.Pod) bool {
	return slices.ContainsFunc(r.pods[r.numbers[pod.Name]], func(twin *corev1.Pod) bool { return twin != pod && podstate.ReadyReplica(twin) })
}

// next returns the numbers for count new pods. counted are the set's pods that keep their places.
func (r roster) next(pending []int, counted []*corev1.Pod, count int) []int {
	taken := slices.Clone(pending)
	for _, pod := range counted {
		taken = append(taken, r.numbers[pod.Name])
	}
	// Other pods have at most len(r.pods) of these numbers.
	free := numbering.Free(taken, count+len(r.pods))
	slices.SortStableFunc(free, func(a, b int) int { return cmp.Compare(r.urgency(b), r.urgency(a)) })
	return free[:count]
}

// urgency is highest for a number without a pod, and lowest for a number that the workload does not need.
func (r roster) urgency(number int) int {
	switch {
	case number > r.highest:
		return 0
	case slices.ContainsFunc(r.pods[number], podstate.ReadyReplica):
		return 1
	case len(r.pods[number]) > 0:
		return 2
	}
	return 3
}

// stray returns a pod that takes the place of a missing number, as after scaling during a rollout, or nil. The set replaces
// one such pod at a time, and only while its other pods are available.
func (r roster) stray(o Observed, counted []*corev1.Pod) *corev1.Pod {
	if !r.alone || r.highest < 2 || len(counted) != r.highest || len(r.numbers) != r.highest {
		return nil
	}
	if podstate.Count(counted, o.available) < len(counted) {
		return nil
	}
	for _, number := range slices.Backward(slices.Sorted(maps.Keys(r.pods))) {
		if pods := r.pods[number]; number > r.highest || len(pods) > 1 {
			return slices.MinFunc(pods, o.compareLoss)
		}
	}
	return nil
}
