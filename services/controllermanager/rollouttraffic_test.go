package controllermanager_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/model/rollout"
)

// The ReplicaSets belong to a ConfigMap, so that no Deployment controller changes their state.
func TestServicesFollowTheTrafficOfAReplicaSet(t *testing.T) {
	inWorld(t, func(w *world) {
		w.node(1)
		_, stop := w.manage("a")
		defer stop()
		create(w, webService())
		owner := create(w, &corev1.ConfigMap{Namespace: "default", Name: "owner"})
		state := func(weight int) string { return (&rollout.State{Traffic: &rollout.Traffic{Weight: weight}}).String() }
		for _, n := range []int32{1, 2} {
			spec := web(n, "image").Spec
			create(w, &appsv1.ReplicaSet{
				Namespace: "default", Name: fmt.Sprint("web-", n), Annotations: map[string]string{"deployment.kubernetes.io/revision": fmt.Sprint(n)},
				OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(owner, corev1.SchemeGroupVersion.WithKind("ConfigMap"))},
				Spec:            appsv1.ReplicaSetSpec{Replicas: spec.Replicas, Selector: spec.Selector, Template: spec.Template},
			})
		}
		// is takes the side and the number of ready endpoints of each slice, and the ready addresses in Endpoints.
		is := func(want string, addresses int) func() bool {
			return func() bool {
				var got []string
				for _, s := range list[*discoveryv1.EndpointSlice](w) {
					ready := slices.DeleteFunc(s.Endpoints, func(e discoveryv1.Endpoint) bool { return !*e.Conditions.Ready })
					got = append(got, fmt.Sprint(s.Labels[rollout.SideLabel], len(ready)))
				}
				slices.Sort(got)
				return strings.Join(got, " ") == want && slices.ContainsFunc(list[*corev1.Endpoints](w), func(e *corev1.Endpoints) bool {
					return len(e.Subsets) == 1 && len(e.Subsets[0].Addresses) == addresses
				})
			}
		}
		w.within(time.Minute, "all pods", is("3", 3))
		change(w, "web-2", func(rs *appsv1.ReplicaSet) { rs.Annotations[rollout.StateAnnotation] = state(0) })
		w.within(time.Second, "the stable side", is("new0 stable1", 1))
		change(w, "web-2", func(rs *appsv1.ReplicaSet) { rs.Annotations[rollout.StateAnnotation] = state(100) })
		w.within(time.Second, "the new side", is("new2 stable0", 2))

		// The finalizer keeps the garbage collector from removing the forgery.
		forged := get[*appsv1.ReplicaSet](w, "web-2")
		forged.Spec.Replicas = new(int32(0))
		forged.ObjectMeta = metav1.ObjectMeta{
			Namespace: create(w, &corev1.Namespace{Name: "other"}).Name, Name: "web-3",
			Annotations:     map[string]string{"deployment.kubernetes.io/revision": "3", rollout.StateAnnotation: state(0)},
			OwnerReferences: forged.OwnerReferences, Finalizers: []string{"example.com/keep"},
		}
		create(w, forged)
		change(w, "web-2", func(rs *appsv1.ReplicaSet) { rs.Annotations[rollout.StateAnnotation] = state(10) })
		w.within(time.Second, "both sides", is("new2 stable1", 3))
		change(w, "web-2", func(rs *appsv1.ReplicaSet) { delete(rs.Annotations, rollout.StateAnnotation) })
		w.within(time.Second, "no sides", is("3", 3))
	})
}
