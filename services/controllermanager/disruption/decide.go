// Package disruption implements the PodDisruptionBudget controller, which computes how many pods may be
// evicted. Decide is pure; the Controller applies its plans.
package disruption

import (
	"cmp"
	"fmt"
	"math"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/component-helpers/apps/poddisruptionbudget"

	"github.com/musterhq/muster/internal/model/podstate"
)

// deletionTimeout is how long a pod in status.disruptedPods is assumed to be evicted. If the pod still exists
// after that, the eviction did not happen.
const deletionTimeout = 2 * time.Minute

// Scale returns the UID and the desired replicas of a pod's top-level controller.
type Scale func(pod *corev1.Pod, owner *metav1.OwnerReference) (types.UID, int32, error)

// Plan is the result of Decide.
type Plan struct {
	Status policyv1.PodDisruptionBudgetStatus
	// RequeueAfter is when the next pending eviction times out, or 0.
	RequeueAfter time.Duration
	// Unmanaged lists pods without a controller, if the budget depends on controllers' scales.
	Unmanaged []string
	// Undeleted lists the pods whose eviction timed out.
	Undeleted []*corev1.Pod
}

// Decide counts the pods of a budget.
func Decide(b *policyv1.PodDisruptionBudget, pods []*corev1.Pod, scale Scale, now time.Time) (Plan, error) {
	var plan Plan
	expected, desired, unmanaged, err := expect(b, pods, scale)
	if err != nil {
		return Plan{}, err
	}
	plan.Unmanaged = unmanaged
	disrupted := plan.awaited(b, pods, now)
	healthy := int32(0)
	for _, pod := range pods {
		if _, going := disrupted[pod.Name]; !going && podstate.Serving(pod) {
			healthy++
		}
	}
	// Allow no disruptions while no pod is expected, so that new pods are counted before they can be evicted.
	allowed := max(healthy-desired, 0)
	if expected <= 0 {
		allowed = 0
	}
	counted := b.DeepCopy()
	counted.Status = policyv1.PodDisruptionBudgetStatus{
		CurrentHealthy: healthy, DesiredHealthy: desired, ExpectedPods: expected, DisruptionsAllowed: allowed,
		DisruptedPods: disrupted, ObservedGeneration: b.Generation, Conditions: counted.Status.Conditions,
	}
	poddisruptionbudget.UpdateDisruptionAllowedCondition(counted)
	plan.Status = counted.Status
	return plan, nil
}

// awaited returns the pending evictions, and adds those that timed out to the plan.
func (p *Plan) awaited(b *policyv1.PodDisruptionBudget, pods []*corev1.Pod, now time.Time) map[string]metav1.Time {
	var awaited map[string]metav1.Time
	for _, pod := range pods {
		at, announced := b.Status.DisruptedPods[pod.Name]
		if !announced || pod.DeletionTimestamp != nil {
			continue
		}
		left := at.Add(deletionTimeout).Sub(now)
		if left <= 0 {
			p.Undeleted = append(p.Undeleted, pod)
			continue
		}
		if awaited == nil {
			awaited = map[string]metav1.Time{}
		}
		awaited[pod.Name] = at
		if p.RequeueAfter == 0 || left < p.RequeueAfter {
			p.RequeueAfter = left
		}
	}
	return awaited
}

// expect returns the expected and the desired healthy number of pods.
func expect(b *policyv1.PodDisruptionBudget, pods []*corev1.Pod, scale Scale) (expected, desired int32, unmanaged []string, err error) {
	if m := b.Spec.MinAvailable; b.Spec.MaxUnavailable == nil && (m == nil || m.Type == intstr.Int) {
		if m != nil {
			expected, desired = int32(min(len(pods), math.MaxInt32)), m.IntVal
		}
		return expected, desired, nil, nil
	}
	if expected, unmanaged, err = scales(pods, scale); err != nil {
		return 0, 0, nil, err
	}
	bound := cmp.Or(b.Spec.MaxUnavailable, b.Spec.MinAvailable)
	n, err := intstr.GetScaledValueFromIntOrPercent(bound, int(expected), true)
	if err != nil {
		return 0, 0, nil, err
	}
	desired = int32(n)
	if b.Spec.MaxUnavailable != nil {
		desired = max(expected-desired, 0)
	}
	return expected, desired, unmanaged, nil
}

// scales sums the desired replicas of the pods' controllers.
func scales(pods []*corev1.Pod, scale Scale) (sum int32, unmanaged []string, err error) {
	known := map[types.UID]bool{}
	counted := map[types.UID]bool{}
	for _, pod := range pods {
		owner := metav1.GetControllerOf(pod)
		if owner == nil {
			unmanaged = append(unmanaged, pod.Name)
			continue
		}
		if known[owner.UID] {
			continue
		}
		known[owner.UID] = true
		of, n, err := scale(pod, owner)
		if err != nil {
			return 0, nil, err
		}
		if !counted[of] {
			counted[of] = true
			sum += n
		}
	}
	return sum, unmanaged, nil
}

// Failed returns a status that allows no disruptions, for a budget whose pods could not be counted.
func Failed(b *policyv1.PodDisruptionBudget, cause error) policyv1.PodDisruptionBudgetStatus {
	s := b.DeepCopy().Status
	s.DisruptionsAllowed = 0
	meta.SetStatusCondition(&s.Conditions, metav1.Condition{
		Type: policyv1.DisruptionAllowedCondition, Status: metav1.ConditionFalse, Reason: policyv1.SyncFailedReason,
		Message: cause.Error(), ObservedGeneration: s.ObservedGeneration,
	})
	return s
}

// same reports whether two statuses are equal.
func same(a, b policyv1.PodDisruptionBudgetStatus) bool { return equality.Semantic.DeepEqual(a, b) }

// noController returns the error for a pod whose controller does not exist.
func noController(pod *corev1.Pod) error {
	return fmt.Errorf("found no controllers for pod %q", pod.Name)
}
