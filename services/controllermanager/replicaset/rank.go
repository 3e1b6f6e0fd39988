package replicaset

import (
	"cmp"
	"math"
	"slices"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/configrestart"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/restart"
)

// victims returns the n pods to delete first.
func victims(o Observed, pods []*corev1.Pod, n int) []*corev1.Pod {
	if n >= len(pods) {
		return pods
	}
	sorted := slices.Clone(pods)
	slices.SortStableFunc(sorted, o.compareLoss)
	return sorted[:n]
}

// compareLoss sorts pods for deletion: unscheduled, not running, not ready, lower deletion cost, not yet available,
// outdated configuration, asleep, more related pods on the node, ready more recently, more restarts, newer. Kubernetes
// has the same order, without availability, configuration and sleep. Times are compared on a logarithmic scale, so that
// the newest pod is not always the one deleted. Numbers that the workload no longer needs go before all that. Otherwise
// numbers decide after availability: a pod with a ready twin, and then the highest number.
func (o Observed) compareLoss(a, b *corev1.Pod) int {
	if c := compareBool(o.roster.isNeeded(a), o.roster.isNeeded(b)); c != 0 {
		return c
	}
	if c := o.compareState(a, b); c != 0 {
		return c
	}
	return o.compareHistory(a, b)
}

func (o Observed) compareState(a, b *corev1.Pod) int {
	if c := compareBool(a.Spec.NodeName != "", b.Spec.NodeName != ""); c != 0 {
		return c
	}
	if c := cmp.Compare(phaseRank(a), phaseRank(b)); c != 0 {
		return c
	}
	if c := compareBool(podstate.Ready(a), podstate.Ready(b)); c != 0 {
		return c
	}
	if c := cmp.Compare(deletionCost(a), deletionCost(b)); c != 0 {
		return c
	}
	if c := compareBool(o.available(a), o.available(b)); c != 0 { // A Deployment expects the unavailable pods to go first.
		return c
	}
	if c := compareBool(!o.roster.hasReadyTwin(a), !o.roster.hasReadyTwin(b)); c != 0 {
		return c
	}
	if c := compareBool(!configrestart.Marked(a), !configrestart.Marked(b)); c != 0 {
		return c
	}
	return cmp.Compare(o.roster.numbers[b.Name], o.roster.numbers[a.Name])
}

func (o Observed) compareHistory(a, b *corev1.Pod) int {
	if c := compareBool(!podstate.Asleep(a), !podstate.Asleep(b)); c != 0 { // A pod that is asleep has no clients.
		return c
	}
	if c := cmp.Compare(o.Related[b.Spec.NodeName], o.Related[a.Spec.NodeName]); c != 0 {
		return c
	}
	if podstate.Ready(a) && podstate.Ready(b) {
		if c, differ := compareSince(readySince(a), readySince(b), a, b, o.Now); differ {
			return c
		}
	}
	if c := compareRestarts(a, b); c != 0 {
		return c
	}
	if c, differ := compareSince(a.CreationTimestamp, b.CreationTimestamp, a, b, o.Now); differ {
		return c
	}
	return 0
}

func (o Observed) available(pod *corev1.Pod) bool {
	available, _ := podstate.Available(pod, o.Set.Spec.MinReadySeconds, o.Now)
	return available
}

// compareBool puts false first.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

func phaseRank(pod *corev1.Pod) int {
	switch pod.Status.Phase {
	case corev1.PodRunning:
		return 2
	case corev1.PodUnknown:
		return 1
	}
	return 0
}

func deletionCost(pod *corev1.Pod) int32 {
	value := pod.Annotations[corev1.PodDeletionCost]
	n, err := strconv.ParseInt(value, 10, 32)
	if err != nil || value[0] == '+' || (value[0] == '0' && value != "0") {
		return 0 // not valid, as in Kubernetes
	}
	return int32(n)
}

func readySince(pod *corev1.Pod) metav1.Time {
	if c := podstate.Condition(pod, corev1.PodReady); c != nil && c.Status == corev1.ConditionTrue {
		return c.LastTransitionTime
	}
	return metav1.Time{}
}

// compareSince puts the later time first. Ages of the same order of magnitude are ordered by UID, which is
// effectively random.
func compareSince(ta, tb metav1.Time, a, b *corev1.Pod, now time.Time) (c int, differ bool) {
	if ta.Equal(&tb) {
		return 0, false
	}
	if ta.IsZero() || tb.IsZero() {
		return compareBool(!ta.IsZero(), !tb.IsZero()), true
	}
	if x, y := magnitude(ta, now), magnitude(tb, now); x != y {
		return cmp.Compare(x, y), true
	}
	return cmp.Compare(a.UID, b.UID), true
}

func magnitude(t metav1.Time, now time.Time) int64 {
	age := int64(now.Sub(t.Time))
	if age <= 0 {
		return math.MinInt64
	}
	return int64(math.Log2(float64(age)))
}

// compareRestarts puts the pod first whose container restarted most; plain
// containers count before restartable init containers.
func compareRestarts(a, b *corev1.Pod) int {
	if c := cmp.Compare(restarts(b.Status.ContainerStatuses), restarts(a.Status.ContainerStatuses)); c != 0 {
		return c
	}
	return cmp.Compare(restarts(sidecars(b)), restarts(sidecars(a)))
}

// sidecars returns the statuses of the restartable init containers.
func sidecars(pod *corev1.Pod) []corev1.ContainerStatus {
	var out []corev1.ContainerStatus
	for _, c := range pod.Spec.InitContainers {
		if !restart.Sidecar(&c) {
			continue
		}
		for _, s := range pod.Status.InitContainerStatuses {
			if s.Name == c.Name {
				out = append(out, s)
			}
		}
	}
	return out
}

func restarts(statuses []corev1.ContainerStatus) int32 {
	var most int32
	for _, s := range statuses {
		most = max(most, s.RestartCount)
	}
	return most
}
