package objects_test

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

func TestRoleBindingGrantsOnlyReadsOfItsNamespace(t *testing.T) {
	service, _ := objectstest.New(t)
	all := []string{"*"}
	for _, obj := range []registry.Object{
		&rbacv1.Role{Rules: []rbacv1.PolicyRule{{Verbs: all, APIGroups: all, Resources: all}}},
		&rbacv1.RoleBinding{
			RoleRef:  rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: "owner"},
			Subjects: []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: rbacv1.UserKind, Name: "tenant"}},
		},
	} {
		kind, _ := service.Kinds().Of(obj)
		obj.SetName("owner")
		if _, err := service.Create(objectstest.As(pki.AdminIdentity()), objects.Target{Kind: kind, Namespace: "default"}, obj, false); err != nil {
			t.Fatal(err)
		}
	}

	tenant := objectstest.As(pki.Identity{User: "tenant"})
	kind, _ := service.Kinds().Of(&corev1.Namespace{})
	own := objects.Target{Kind: kind, Name: "default"}
	if _, err := service.Get(tenant, own, ""); err != nil {
		t.Errorf("get the binding's Namespace: %v", err)
	}
	if _, err := service.Get(tenant, objects.Target{Kind: kind, Name: "kube-system"}, ""); !apierrors.IsForbidden(err) {
		t.Errorf("get another Namespace: got %v, want Forbidden", err)
	}
	label := objects.Patch{Type: types.MergePatchType, Data: []byte(`{"metadata":{"labels":{"a":"b"}}}`)}
	if _, err := service.Patch(tenant, own, label, false); !apierrors.IsForbidden(err) {
		t.Errorf("label the binding's Namespace: got %v, want Forbidden", err)
	}
}
