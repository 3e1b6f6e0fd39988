package objects_test

import (
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// A namespace in the manifest of an object that has none is ignored, however it is written.
func TestNamespaceOfClusterWideObjects(t *testing.T) {
	s, _ := objectstest.New(t)
	to := target(t, s, "clusterrole", "reader")
	to.Namespace = ""
	obj := &rbacv1.ClusterRole{Name: "reader", Namespace: "shop"}
	apply := objects.Patch{Type: types.ApplyYAMLPatchType, Force: true, Data: []byte(
		`{"apiVersion": "rbac.authorization.k8s.io/v1", "kind": "ClusterRole", "metadata": {"name": "reader", "namespace": "shop"}}`)}
	for how, write := range map[string]func() (objects.Stored, error){
		"apply": func() (objects.Stored, error) {
			return s.Patch(objects.WithManager(admin, "me"), to, apply, false)
		},
		"update": func() (objects.Stored, error) { return s.Update(admin, to, obj, false) },
		"merge": func() (objects.Stored, error) {
			return s.Patch(admin, to, objects.Patch{Type: types.MergePatchType, Data: []byte(`{"metadata": {"namespace": "shop"}}`)}, false)
		},
	} {
		if _, err := s.Delete(admin, to, metav1.DeleteOptions{}); how != "apply" || err == nil {
			if _, err := s.Create(admin, objects.Target{Kind: to.Kind}, obj.DeepCopy(), false); err != nil {
				t.Fatal(err)
			}
		}
		stored, err := write()
		if err != nil {
			t.Errorf("%s: %v", how, err)
			continue
		}
		if role := decode[*rbacv1.ClusterRole](t, stored); role.Namespace != "" {
			t.Errorf("%s: stored in namespace %q", how, role.Namespace)
		}
	}
}
