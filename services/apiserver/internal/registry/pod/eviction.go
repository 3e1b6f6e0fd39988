package pod

import (
	"fmt"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/component-helpers/apps/poddisruptionbudget"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

const (
	// maxDisruptedPods is how many evictions may wait for the disruption controller.
	maxDisruptedPods = 2000
	// evictionRetry is the retry delay in seconds while a PodDisruptionBudget's status is stale.
	evictionRetry = 10

	budgets = "poddisruptionbudgets.policy"
)

func evictionSubresource() registry.Subresource {
	return registry.Subresource{
		Name: "eviction", GVK: policyv1.SchemeGroupVersion.WithKind("Eviction"), Verbs: []string{"create"},
		Deletes: &registry.Deletion{Options: evictionOptions, Prepare: evict},
		// kubectl drain used this version until 1.22.
		Older:     []schema.GroupVersion{{Group: policyv1.GroupName, Version: "v1beta1"}},
		NewObject: func() registry.Object { return &policyv1.Eviction{} },
	}
}

// evictionOptions returns the delete options without empty preconditions, which match any pod.
func evictionOptions(action registry.Object) (metav1.DeleteOptions, error) {
	eviction, ok := action.(*policyv1.Eviction)
	if !ok {
		return metav1.DeleteOptions{}, apierrors.NewBadRequest(fmt.Sprintf("not a Eviction object: %T", action))
	}
	if eviction.DeleteOptions == nil {
		return metav1.DeleteOptions{}, nil
	}
	o := *eviction.DeleteOptions.DeepCopy()
	if pre := o.Preconditions; pre != nil && pre.UID != nil && *pre.UID == "" {
		pre.UID = nil
	}
	if pre := o.Preconditions; pre != nil && pre.ResourceVersion != nil && *pre.ResourceVersion == "" {
		pre.ResourceVersion = nil
	}
	return o, nil
}

// evict charges the eviction to the pod's PodDisruptionBudget, if it has one, in the same transaction. A
// failed eviction is therefore never charged, and a budget is never exceeded.
func evict(obj registry.Object, others registry.RelatedObjects, now time.Time) error {
	victim := obj.(*corev1.Pod)
	if subjectToBudget(victim) {
		budget, err := budgetOf(victim, others)
		if err != nil {
			return err
		}
		if budget != nil {
			if err := disrupt(budget, victim, now); err != nil {
				return err
			}
			if err := others.Store(budgets, budget); err != nil {
				return err
			}
		}
	}
	setCondition(victim, corev1.PodCondition{
		Type: corev1.DisruptionTarget, Status: corev1.ConditionTrue,
		Reason: "EvictionByEvictionAPI", Message: "Eviction API: evicting",
	}, now)
	return nil
}

// subjectToBudget reports whether disruption budgets apply to a pod. They do not if it is pending, terminated
// or being deleted.
func subjectToBudget(pod *corev1.Pod) bool {
	return !podstate.Terminal(pod) && pod.Status.Phase != corev1.PodPending && pod.DeletionTimestamp.IsZero()
}

// budgetOf finds the one budget that selects the pod, or nil.
func budgetOf(pod *corev1.Pod, others registry.RelatedObjects) (*policyv1.PodDisruptionBudget, error) {
	list, err := others.List(budgets, pod.Namespace)
	if err != nil {
		return nil, err
	}
	var found *policyv1.PodDisruptionBudget
	for _, obj := range list {
		budget := obj.(*policyv1.PodDisruptionBudget)
		selector, err := metav1.LabelSelectorAsSelector(budget.Spec.Selector)
		if err != nil || !selector.Matches(labels.Set(pod.Labels)) {
			continue
		}
		if found != nil {
			return nil, &apierrors.StatusError{ErrStatus: metav1.Status{
				Status: metav1.StatusFailure, Code: http.StatusInternalServerError,
				Message: "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support.",
			}}
		}
		found = budget
	}
	return found, nil
}

// disrupt charges an eviction to a budget, or returns why it is not allowed. Evicting an unready pod may
// leave the budget unchanged, because that pod does not count as healthy.
func disrupt(b *policyv1.PodDisruptionBudget, pod *corev1.Pod, now time.Time) error {
	s := &b.Status
	if !podstate.Ready(pod) {
		always := b.Spec.UnhealthyPodEvictionPolicy != nil && *b.Spec.UnhealthyPodEvictionPolicy == policyv1.AlwaysAllow
		if always || (s.CurrentHealthy >= s.DesiredHealthy && s.DesiredHealthy > 0) {
			return nil
		}
	}
	forbidden := func(why string) error {
		return apierrors.NewForbidden(policyv1.Resource("poddisruptionbudget"), b.Name, fmt.Errorf("%s", why))
	}
	switch {
	case s.ObservedGeneration < b.Generation:
		return overBudget(evictionRetry, fmt.Sprintf("The disruption budget %s is still being processed by the server.", b.Name))
	case s.DisruptionsAllowed < 0:
		return forbidden("pdb disruptions allowed is negative")
	case len(s.DisruptedPods) > maxDisruptedPods:
		return forbidden("DisruptedPods map too big - too many evictions not confirmed by PDB controller")
	case s.DisruptionsAllowed == 0:
		return overBudget(0, fmt.Sprintf("The disruption budget %s needs %d healthy pods and has %d currently", b.Name, s.DesiredHealthy, s.CurrentHealthy))
	}
	s.DisruptionsAllowed--
	if s.DisruptionsAllowed == 0 {
		poddisruptionbudget.UpdateDisruptionAllowedCondition(b)
	}
	if s.DisruptedPods == nil {
		s.DisruptedPods = map[string]metav1.Time{}
	}
	s.DisruptedPods[pod.Name] = metav1.NewTime(now.UTC().Truncate(time.Second))
	return nil
}

// overBudget returns Kubernetes' 429 error for an eviction that must wait, which kubectl drain retries.
func overBudget(retryAfter int, cause string) error {
	err := apierrors.NewTooManyRequests("Cannot evict pod as it would violate the pod's disruption budget.", retryAfter)
	err.ErrStatus.Details.Causes = append(err.ErrStatus.Details.Causes, metav1.StatusCause{Type: policyv1.DisruptionBudgetCause, Message: cause})
	return err
}
