package deployment_test

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/musterhq/muster/services/controllermanager/deployment"
)

// With another name for its ReplicaSet, a deployment that was deleted without its pods and made
// anew would make all pods a second time.
func TestCollidesOnlyWithUnrelatedReplicaSets(t *testing.T) {
	d := newSim(t, 1, intstr.FromInt32(1), intstr.FromInt32(0)).d
	owner := func(name string, uid string) []metav1.OwnerReference {
		of := &metav1.ObjectMeta{Name: name, UID: types.UID(uid)}
		return []metav1.OwnerReference{*metav1.NewControllerRef(of, appsv1.SchemeGroupVersion.WithKind("Deployment"))}
	}
	for _, tc := range []struct {
		name, image string
		owners      []metav1.OwnerReference
		want        bool
	}{
		{"its own", "v1", owner("web", "d"), false},
		{"its own of another template", "v2", owner("web", "d"), true},
		{"nobody's", "v1", nil, false},
		{"nobody's of another template", "v2", nil, true},
		{"a former one's", "v1", owner("web", "former"), false},
		{"another's", "v1", owner("db", "db"), true},
	} {
		rs := &appsv1.ReplicaSet{OwnerReferences: tc.owners, Spec: appsv1.ReplicaSetSpec{Template: *d.Spec.Template.DeepCopy()}}
		rs.Spec.Template.Spec.Containers[0].Image = tc.image
		if got := deployment.Collides(d, rs); got != tc.want {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
	}
}
