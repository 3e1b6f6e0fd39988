// Package grants compares permissions, so that every restore and undo agrees on what would give access back.
package grants

import (
	"cmp"
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/component-helpers/auth/rbac/validation"

	"github.com/musterhq/muster/internal/text/shell"
)

// IsPerson reports whether a subject is a user or a group of users, and not a workload or a component of the cluster.
func IsPerson(s rbacv1.Subject) bool {
	switch {
	case s.Kind == rbacv1.ServiceAccountKind:
		return false
	case slices.Contains([]string{"system:authenticated", "system:unauthenticated", "system:anonymous"}, s.Name):
		return true
	}
	return !strings.HasPrefix(s.Name, "system:") && !strings.HasPrefix(s.Name, "muster:")
}

// AccountOf returns the ServiceAccount that a subject names. namespace is that of the subject's binding.
func AccountOf(s rbacv1.Subject, namespace string) (account types.NamespacedName, ok bool) {
	if s.Kind == rbacv1.ServiceAccountKind {
		return types.NamespacedName{Namespace: cmp.Or(s.Namespace, namespace), Name: s.Name}, true
	}
	rest, ok := strings.CutPrefix(s.Name, "system:serviceaccount:")
	account.Namespace, account.Name, _ = strings.Cut(rest, ":")
	return account, ok && s.Kind == rbacv1.UserKind
}

// Widens reports whether the rules to allow anything that the rules from do not.
func Widens(from, to []rbacv1.PolicyRule) bool {
	if equality.Semantic.DeepEqual(from, to) {
		return false
	}
	covered, _ := validation.Covers(from, to)
	return !covered
}

// Describe names subjects in a message, such as "user alice, group staff".
func Describe(subjects []rbacv1.Subject) string {
	var names []string
	for _, s := range subjects {
		names = append(names, strings.ToLower(s.Kind)+" "+s.Name)
	}
	return strings.Join(names, ", ")
}

// Command returns the kubectl command that gives subjects a role in a new binding. namespace is empty for a
// ClusterRoleBinding.
func Command(namespace, name string, role rbacv1.RoleRef, subjects []rbacv1.Subject) string {
	words := []string{"kubectl", "create", "clusterrolebinding", name}
	if namespace != "" {
		words = []string{"kubectl", "create", "rolebinding", name, "-n", namespace}
	}
	words = append(words, "--"+strings.ToLower(role.Kind), role.Name)
	for _, s := range subjects {
		value := s.Name
		if s.Kind == rbacv1.ServiceAccountKind {
			value = cmp.Or(s.Namespace, namespace) + ":" + s.Name
		}
		words = append(words, "--"+strings.ToLower(s.Kind), value)
	}
	return shell.Join(words...)
}
