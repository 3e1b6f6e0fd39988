package auth_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/model/localvolume"
	storev1 "github.com/musterhq/muster/proto/muster/store/v1"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
)

// withCopy has a volume of another node, with a placement. The PVC "forged" names the volume but is not bound to it.
func withCopy(t *testing.T, p localvolume.Placement) *auth.Authorizer {
	t.Helper()
	store := cluster()
	volume := &corev1.PersistentVolume{Spec: corev1.PersistentVolumeSpec{ClaimRef: &corev1.ObjectReference{Namespace: "default", Name: "db"}}}
	localvolume.SetPlacement(volume, p)
	claim := &corev1.PersistentVolumeClaim{Spec: corev1.PersistentVolumeClaimSpec{VolumeName: "copied"}}
	for key, obj := range map[*storev1.Key]interface{ Marshal() ([]byte, error) }{
		{Resource: "persistentvolumes", Name: "copied"}:                            volume,
		{Resource: "persistentvolumeclaims", Namespace: "default", Name: "db"}:     claim,
		{Resource: "persistentvolumeclaims", Namespace: "default", Name: "forged"}: claim,
	} {
		value, err := obj.Marshal()
		if err != nil {
			t.Fatal(err)
		}
		op := &storev1.Operation{Key: key, Action: storev1.Action_ACTION_PUT, Value: value}
		store.Apply(store.View().Index()+1, &storev1.Command{Transactions: []*storev1.Transaction{{Operations: []*storev1.Operation{op}}}})
	}
	return auth.NewAuthorizer(store)
}

func TestNodeReachesTheVolumesOfItsCopies(t *testing.T) {
	for name, test := range map[string]struct {
		placement      localvolume.Placement
		reads, reports bool
	}{
		"standby":   {localvolume.Placement{Standby: "n1"}, true, true},
		"target":    {localvolume.Placement{Move: &localvolume.Move{To: "n1"}}, true, true},
		"former":    {localvolume.Placement{Former: []localvolume.Former{{Node: "n1"}}}, true, false},
		"lost":      {localvolume.Placement{Lost: []string{"n1"}}, true, false},
		"unrelated": {localvolume.Placement{Standby: "n3"}, false, false},
	} {
		authorizer := withCopy(t, test.placement)
		for _, r := range []struct {
			verb, resource, sub, namespace, name string
			want                                 bool
		}{
			{"get", "persistentvolumes", "", "", "copied", test.reads},
			{"get", "persistentvolumes", "", "", "deleted", true},
			{"patch", "persistentvolumes", "", "", "copied", false},
			{"get", "persistentvolumeclaims", "", "default", "db", test.reports},
			{"patch", "persistentvolumeclaims", "status", "default", "db", test.reports},
			{"patch", "persistentvolumeclaims", "", "default", "db", false},
			{"get", "persistentvolumeclaims", "", "default", "forged", false},
		} {
			err := authorizer.Authorize(auth.Request{User: node, Verb: r.verb, Resource: schema.GroupResource{Resource: r.resource}, Subresource: r.sub, Namespace: r.namespace, Name: r.name})
			if (err == nil) != r.want {
				t.Errorf("%s: %+v: %v", name, r, err)
			}
		}
	}
}

func TestStandbyWritesOnlyItsCondition(t *testing.T) {
	authorizer := withCopy(t, localvolume.Placement{Standby: "n1"})
	request := auth.Request{User: node, Verb: "patch", Resource: schema.GroupResource{Resource: "persistentvolumeclaims"}, Subresource: "status", Namespace: "default", Name: "db"}
	old := &corev1.PersistentVolumeClaim{Namespace: "default", Name: "db"}
	for i, status := range []corev1.PersistentVolumeClaimStatus{
		{Conditions: []corev1.PersistentVolumeClaimCondition{{Type: localvolume.ConditionStandby}}},
		{Conditions: []corev1.PersistentVolumeClaimCondition{{Type: corev1.PersistentVolumeClaimResizing}}},
		{Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("1")}},
	} {
		err := authorizer.AuthorizeChange(request, old, &corev1.PersistentVolumeClaim{ObjectMeta: old.ObjectMeta, Status: status})
		if (err == nil) != (i == 0) {
			t.Errorf("%+v: %v", status, err)
		}
	}
}
