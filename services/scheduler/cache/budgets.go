package cache

import (
	"maps"
	"slices"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/scheduler/core"
)

// SetBudget records the disruptions that a PodDisruptionBudget allows.
func (c *Cache) SetBudget(b *policyv1.PodDisruptionBudget) {
	c.mu.Lock()
	defer c.mu.Unlock()
	selector, err := metav1.LabelSelectorAsSelector(b.Spec.Selector)
	if err != nil {
		delete(c.budgets, b.UID) // An invalid selector matches no pod.
		return
	}
	c.budgets[b.UID] = core.Budget{
		Namespace: b.Namespace, Selector: selector, Allowed: b.Status.DisruptionsAllowed,
		Going: func(pod string) bool { _, going := b.Status.DisruptedPods[pod]; return going },
	}
}

// RemoveBudget forgets a budget.
func (c *Cache) RemoveBudget(uid types.UID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.budgets, uid)
}

// remainingBudgets returns the budgets minus recent victims, which their status does not reflect yet.
func (c *Cache) remainingBudgets() []core.Budget {
	out := slices.Collect(maps.Values(c.budgets))
	if len(out) == 0 {
		return nil
	}
	seen := map[types.UID]bool{}
	for _, kept := range c.nominated {
		for _, v := range kept.victims {
			uid := v.Object.UID
			if at, there := c.pods[uid]; there && !seen[uid] && at.pod.Object.DeletionTimestamp == nil {
				core.Spend(out, []*core.Pod{v})
			}
			seen[uid] = true
		}
	}
	return out
}
