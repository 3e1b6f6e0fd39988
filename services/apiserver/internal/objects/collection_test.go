package objects_test

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/musterhq/muster/internal/security/pki"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/objects/objectstest"
)

// allow lets a user do some things with config maps in the namespace default.
func allow(t *testing.T, s *objects.Service, user string, verbs ...string) context.Context {
	t.Helper()
	name := metav1.ObjectMeta{Namespace: "default", Name: user}
	create(t, s, "role", &rbacv1.Role{ObjectMeta: name, Rules: []rbacv1.PolicyRule{{APIGroups: []string{""}, Resources: []string{"configmaps"}, Verbs: verbs}}})
	create(t, s, "rolebinding", &rbacv1.RoleBinding{ObjectMeta: name, RoleRef: rbacv1.RoleRef{APIGroup: rbacv1.GroupName, Kind: "Role", Name: user},
		Subjects: []rbacv1.Subject{{APIGroup: rbacv1.GroupName, Kind: "User", Name: user}}})
	return objectstest.As(pki.Identity{User: user})
}

// To delete a collection is one permission, and not that to list and that to delete.
func TestCollectionsNeedOnePermission(t *testing.T) {
	s, _ := objectstest.New(t)
	create(t, s, "configmap", &corev1.ConfigMap{Namespace: "default", Name: "one"})
	to := target(t, s, "configmap", "")
	lister := allow(t, s, "lister", "list", "delete")
	if _, err := s.DeleteCollection(lister, to, objects.ListOptions{}, metav1.DeleteOptions{}); !apierrors.IsForbidden(err) {
		t.Errorf("with list and delete: %v", err)
	}
	collector := allow(t, s, "collector", "deletecollection")
	if _, err := s.List(collector, to, objects.ListOptions{}); !apierrors.IsForbidden(err) {
		t.Errorf("a list: %v", err)
	}
	page, err := s.DeleteCollection(collector, to, objects.ListOptions{}, metav1.DeleteOptions{})
	if err != nil || len(page.Items) != 1 {
		t.Errorf("with deletecollection: %+v, %v", page, err)
	}
	if _, err := s.Get(admin, target(t, s, "configmap", "one"), ""); !apierrors.IsNotFound(err) {
		t.Errorf("it is still there: %v", err)
	}
}
