package daemonset

import (
	"cmp"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/internal/model/podstate"
)

// limits are a rolling update's maxSurge and maxUnavailable.
type limits struct{ surge, unavailable *intstr.IntOrString }

// limitsOf returns the set's limits, which are empty without a rolling update strategy.
func limitsOf(set *appsv1.DaemonSet) (limits, error) {
	rolling := set.Spec.UpdateStrategy.RollingUpdate
	if !rolls(set) || rolling == nil {
		return limits{}, nil
	}
	l := limits{surge: rolling.MaxSurge, unavailable: rolling.MaxUnavailable}
	for name, value := range map[string]*intstr.IntOrString{"maxSurge": l.surge, "maxUnavailable": l.unavailable} {
		if _, err := scaled(value, 1); err != nil {
			return limits{}, fmt.Errorf("DaemonSet %s/%s: %s: %w", set.Namespace, set.Name, name, err)
		}
	}
	return l, nil
}

func rolls(set *appsv1.DaemonSet) bool {
	return set.Spec.UpdateStrategy.Type == appsv1.RollingUpdateDaemonSetStrategyType
}

func scaled(value *intstr.IntOrString, total int) (int, error) {
	if value == nil {
		return 0, nil
	}
	return intstr.GetScaledValueFromIntOrPercent(value, total, true)
}

// surges reports whether a node may have two pods for a while.
func (l limits) surges() bool { return l.of(1).surge > 0 }

// budget is the limits resolved to numbers of pods.
type budget struct{ desired, surge, unavailable int }

// of resolves the limits for the desired number of pods. If both are zero, one pod may be unavailable.
func (l limits) of(desired int) budget {
	b := budget{desired: desired}
	b.surge, _ = scaled(l.surge, desired)
	b.unavailable, _ = scaled(l.unavailable, desired)
	if b.surge == 0 && b.unavailable == 0 {
		b.unavailable = 1
	}
	return b
}

// roll replaces old pods within the budget.
func (d *decision) roll(nodes []nodePods, b budget) {
	if d.surges {
		d.rollBySurge(nodes, b)
		return
	}
	d.rollInPlace(nodes, b)
}

// rollInPlace deletes old pods, which later reconciles recreate. Every node without an available pod counts
// against the budget, even a failed node, because the pods may form a quorum.
func (d *decision) rollInPlace(nodes []nodePods, b budget) {
	// Old pods that are available, and those that are ready but within minReadySeconds.
	var candidates, young []*corev1.Pod
	left := d.maxUnavailable(b)
	for _, p := range nodes {
		switch {
		case p.old != nil && p.outdated:
			if d.available(p.old) {
				continue
			}
		case p.old != nil && d.available(p.old):
			candidates = append(candidates, p.old)
			continue
		case p.old != nil && podstate.Ready(p.old):
			young = append(young, p.old)
			continue
		case p.old != nil:
			d.delete(p.old) // It is not serving.
		case p.new != nil && d.available(p.new):
			continue
		}
		left--
	}
	// Young pods count as unavailable whether or not they are deleted. Kubernetes deletes them all together,
	// even if no other pod is serving.
	for _, pod := range young[:min(len(young), max(left, 0))] {
		d.delete(pod)
	}
	left -= len(young)
	for _, pod := range candidates[:min(len(candidates), max(left, 0))] {
		d.delete(pod)
	}
}

// rollBySurge creates new pods alongside old ones, and deletes the old pods once the new ones are available.
func (d *decision) rollBySurge(nodes []nodePods, b budget) {
	var candidates []string     // nodes whose old pod is available
	var misplaced []*corev1.Pod // available pods on nodes that should have none
	available := 0
	left := b.surge
	for _, p := range nodes {
		pod := cmp.Or(p.old, p.new)
		serves := pod != nil && d.available(pod)
		if serves {
			available++
		}
		switch {
		case p.old == nil, p.outdated:
		case p.new != nil && (d.available(p.new) || !podstate.ReadyReplica(p.old)):
			d.delete(p.old)
		case p.new != nil || p.waits:
			left--
		case !p.run && serves:
			misplaced = append(misplaced, p.old)
		case !p.run:
			d.delete(p.old)
		case serves:
			candidates = append(candidates, p.node)
		default:
			// The old pod is not serving, so this does not count as surge.
			d.plan.Create = append(d.plan.Create, p.node)
		}
	}
	d.plan.Create = append(d.plan.Create, candidates[:min(len(candidates), max(left, 0))]...)
	// Surge aims for full availability, so a misplaced pod stays until another pod is available elsewhere.
	for _, pod := range misplaced[:min(len(misplaced), max(available-b.desired, 0))] {
		d.delete(pod)
	}
}

func (d *decision) available(pod *corev1.Pod) bool {
	available, _ := podstate.Available(pod, d.Set.Spec.MinReadySeconds, d.Now)
	return available
}
