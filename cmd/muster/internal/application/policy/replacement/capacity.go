package replacement

import (
	"context"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	resourcehelper "k8s.io/component-helpers/resource"

	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/internal/model/quota"
	"github.com/musterhq/muster/sdk"
)

// measure returns what a pod takes of a node or of a quota.
type measure func(*corev1.Pod) corev1.ResourceList

func requestsOf(pod *corev1.Pod) corev1.ResourceList {
	return resourcehelper.PodRequests(pod, resourcehelper.PodResourcesOptions{})
}

func quotaUsageOf(pod *corev1.Pod) corev1.ResourceList { return quota.Usage("pods", pod) }

// shortfall returns what the replacement needs beyond what the old pods and the other updates free on a node, or
// on all nodes for "".
func (c *check) shortfall(of measure, node string) corev1.ResourceList {
	needed := of(c.pod)
	for _, pod := range podsOn(c.Old, node) {
		subtract(needed, of(pod))
	}
	for _, other := range c.others {
		subtract(needed, other.surplus(of, node))
	}
	return needed
}

// surplus returns what the update's old pods on a node have, and its new pods do not need.
func (u Update) surplus(of measure, node string) corev1.ResourceList {
	old := podsOn(u.Old, node)
	freed := corev1.ResourceList{}
	for _, pod := range old {
		for name, amount := range of(pod) {
			sum := freed[name].DeepCopy()
			sum.Add(amount)
			freed[name] = sum
		}
	}
	for range min(len(old), u.replicas()) {
		subtract(freed, of(u.newPod()))
	}
	return freed
}

func podsOn(pods []*corev1.Pod, node string) []*corev1.Pod {
	return slices.DeleteFunc(slices.Clone(pods), func(pod *corev1.Pod) bool {
		return podstate.Terminal(pod) || (node != "" && pod.Spec.NodeName != node)
	})
}

// subtract reduces the amounts in a list, and removes those of which nothing remains.
func subtract(list, amounts corev1.ResourceList) {
	for name, amount := range list {
		rest := amount.DeepCopy()
		rest.Sub(amounts[name])
		list[name] = rest
		if rest.Sign() <= 0 {
			delete(list, name)
		}
	}
}

// checkQuotas reports a ResourceQuota that the replacement exceeds even after the old pods have terminated.
func (c *check) checkQuotas(ctx context.Context) error {
	needed := c.shortfall(quotaUsageOf, "")
	if len(needed) == 0 {
		return nil
	}
	quotas, err := sdk.List[*corev1.ResourceQuota](ctx, c.api, sdk.ListOptions{Namespace: c.working.Namespace})
	if err != nil {
		return ctx.Err()
	}
	for _, q := range quotas.Items {
		if len(q.Spec.Scopes) > 0 || q.Spec.ScopeSelector != nil {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(needed)) {
			limit, isLimited := q.Spec.Hard[name]
			total := q.Status.Used[name].DeepCopy()
			total.Add(needed[name])
			if isLimited && total.Cmp(limit) > 0 {
				cause := fmt.Sprintf("the namespace would use %s of %s, and the ResourceQuota %s allows %s", &total, name, q.Name, &limit)
				return c.reject(cause, "lower the pod's resources, or have an administrator raise the quota")
			}
		}
	}
	return nil
}
