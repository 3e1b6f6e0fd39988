package deployment

import (
	"cmp"
	"maps"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	model "github.com/musterhq/muster/internal/model/rollout"
	"github.com/musterhq/muster/services/controllermanager/internal/podtemplate"
)

// hashLabel sets the pods of one template apart from those of another.
const hashLabel = appsv1.DefaultDeploymentUniqueLabelKey

// findNew returns the ReplicaSet with the Deployment's template. Among several, it always picks the oldest.
func findNew(d *appsv1.Deployment, sets []*appsv1.ReplicaSet) *appsv1.ReplicaSet {
	for _, rs := range byAge(sets) {
		if model.Has(rs, &d.Spec.Template) {
			return rs
		}
	}
	return nil
}

// byAge returns the sets oldest first.
func byAge(sets []*appsv1.ReplicaSet) []*appsv1.ReplicaSet {
	return slices.SortedFunc(slices.Values(sets), compareAge)
}

func compareAge(a, b *appsv1.ReplicaSet) int {
	return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
}

// newReplicaSet builds the ReplicaSet of the deployment's present template,
// without replicas yet.
func newReplicaSet(d *appsv1.Deployment) (*appsv1.ReplicaSet, error) {
	hash, err := podtemplate.Hash(&d.Spec.Template, d.Status.CollisionCount)
	if err != nil {
		return nil, err
	}
	template := *d.Spec.Template.DeepCopy()
	selector := d.Spec.Selector.DeepCopy()
	metav1.SetMetaDataLabel(&template.ObjectMeta, hashLabel, hash)
	selector.MatchLabels = labels.Merge(selector.MatchLabels, labels.Set{hashLabel: hash})
	return &appsv1.ReplicaSet{
		Namespace:       d.Namespace,
		Name:            d.Name + "-" + hash,
		Labels:          maps.Clone(template.Labels),
		OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(d, kind)},
		Spec: appsv1.ReplicaSetSpec{
			Replicas:        new(int32),
			MinReadySeconds: d.Spec.MinReadySeconds,
			Selector:        selector,
			Template:        template,
		},
	}, nil
}
