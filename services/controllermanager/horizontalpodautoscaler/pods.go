package horizontalpodautoscaler

import (
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/model/podstate"
	"github.com/musterhq/muster/sdk/controller"
	"github.com/musterhq/muster/services/controllermanager/internal/lookup"
)

// targetPods finds a target's pods by owner. Kubernetes uses only labels, and so also counts the pods of a
// Job or of another Deployment in the same chart.
type targetPods struct {
	all   lookup.ByNamespace[*corev1.Pod]
	owned lookup.ByOwner[*corev1.Pod]
	sets  lookup.ByOwner[*appsv1.ReplicaSet]
}

func newTargetPods(caches *controller.Caches) targetPods {
	return targetPods{
		all: lookup.Namespaces[*corev1.Pod](caches), owned: lookup.Owners[*corev1.Pod](caches), sets: lookup.Owners[*appsv1.ReplicaSet](caches),
	}
}

// owners returns the UIDs of the target and its ReplicaSets. It returns nil for a custom resource, which may
// not own its pods, so only labels apply.
func (p targetPods) owners(typ string, scale *autoscalingv1.Scale) []types.UID {
	if isCustom(typ) {
		return nil
	}
	owners := []types.UID{scale.UID}
	for _, set := range p.sets.Of(scale.UID) {
		owners = append(owners, set.UID)
	}
	return owners
}

// of returns the candidate pods of a selection. It omits the pods that a rollout has withdrawn from Services, unless
// Services fall back to them. Otherwise the idle side of a blue-green rollout would halve the average load.
func (p targetPods) of(namespace string, c selection) (pods []*corev1.Pod) {
	if len(c.owners) == 0 {
		return p.all.In(namespace)
	}
	for _, owner := range c.owners {
		pods = append(pods, p.owned.Of(owner)...)
	}
	roles := podstate.RolesOf(p.sets.Of(c.owners[0]))
	if !slices.ContainsFunc(pods, roles.Carries) {
		return pods
	}
	return slices.DeleteFunc(pods, func(pod *corev1.Pod) bool {
		role, _ := roles.Of(pod)
		return role.Withdrawn()
	})
}

// selection identifies the pods that an autoscaler counts.
type selection struct {
	selector labels.Selector
	owners   []types.UID // see targetPods.owners
}

// noSelection is the selection of an autoscaler whose target does not exist.
func noSelection() selection { return selection{selector: labels.Nothing()} }

// selection returns the selection of a target's pods.
func (p targetPods) selection(typ string, scale *autoscalingv1.Scale) selection {
	selector, err := bounded.LabelSelector(scale.Status.Selector)
	if err != nil || selector.Empty() {
		selector = labels.Nothing()
	}
	return selection{selector, p.owners(typ, scale)}
}

// overlaps reports whether two selections could share pods, ignoring their selectors.
func (c selection) overlaps(other selection) bool {
	return len(c.owners) == 0 || len(other.owners) == 0 ||
		slices.ContainsFunc(c.owners, func(uid types.UID) bool { return slices.Contains(other.owners, uid) })
}
