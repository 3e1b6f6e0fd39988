package auth

import (
	"errors"
	"fmt"

	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

const rbacGroup = rbacv1.GroupName

// confirmGrant prevents privilege escalation. It rejects a role or binding that grants permissions the caller
// lacks, unless the caller has the escalate or bind verb.
func (a *Authorizer) confirmGrant(r Request, old, obj metav1.Object) error {
	if role := r.User.Role(); role == accessv1.Role_ROLE_ADMIN || role == accessv1.Role_ROLE_SERVER {
		return nil
	}
	if old != nil && validators.IsOnlyGCChange(old, obj) {
		return nil
	}
	switch o := obj.(type) {
	case *rbacv1.Role:
		return a.confirmRole(r, o.Rules)
	case *rbacv1.ClusterRole:
		return a.confirmClusterRole(r, old, o)
	case *rbacv1.RoleBinding:
		return a.confirmBinding(r, o.RoleRef, obj.GetName())
	case *rbacv1.ClusterRoleBinding:
		return a.confirmBinding(r, o.RoleRef, obj.GetName())
	}
	return nil
}

func (a *Authorizer) may(r Request, verb, resource, name string) bool {
	allowed, _ := a.Decide(Request{
		User: r.User, Verb: verb, Resource: rbacv1.Resource(resource), Namespace: r.Namespace, Name: name,
	})
	return allowed
}

func (a *Authorizer) confirmRole(r Request, rules []rbacv1.PolicyRule) error {
	if a.may(r, "escalate", r.Resource.Resource, r.Name) {
		return nil
	}
	return a.confirmRules(r, r.Name, rules, maxPermissions)
}

// confirmRules rejects the object with this name unless the user holds the rules.
func (a *Authorizer) confirmRules(r Request, name string, rules []rbacv1.PolicyRule, limit int) error {
	if countPermissions(rules) > float64(limit) {
		return apierrors.NewForbidden(r.Resource, name, fmt.Errorf(
			"the rules expand to more than %d permissions, which are too many to check for escalation: split the role", limit))
	}
	if err := a.roles.Holds(r.User.Name, r.User.Groups, r.Namespace, rules); err != nil {
		return apierrors.NewForbidden(r.Resource, name, err)
	}
	return nil
}

// The escalation check expands each rule into all its combinations. The limit for the role of a binding is higher, because
// aggregation joins many roles.
const maxPermissions, maxBoundPermissions = 50_000, 250_000

// countPermissions returns a float because the product may overflow an int.
func countPermissions(rules []rbacv1.PolicyRule) (count float64) {
	for _, rule := range rules {
		resources := float64(len(rule.APIGroups)) * float64(len(rule.Resources)) * float64(max(len(rule.ResourceNames), 1))
		count += float64(len(rule.Verbs)) * (resources + float64(len(rule.NonResourceURLs)))
	}
	return count
}

func (a *Authorizer) confirmClusterRole(r Request, old metav1.Object, obj *rbacv1.ClusterRole) error {
	if err := a.confirmRole(r, obj.Rules); err != nil || a.may(r, "escalate", "clusterroles", r.Name) {
		return err
	}
	was, _ := old.(*rbacv1.ClusterRole)
	if !aggregates(obj) && !aggregates(was) {
		return nil
	}
	if a.roles.Holds(r.User.Name, r.User.Groups, "", everything) != nil {
		return apierrors.NewForbidden(r.Resource, r.Name, errors.New("must have cluster-admin privileges to use the aggregationRule"))
	}
	return nil
}

func aggregates(role *rbacv1.ClusterRole) bool {
	return role != nil && role.AggregationRule != nil && len(role.AggregationRule.ClusterRoleSelectors) > 0
}

// everything is what an aggregated role could come to grant.
var everything = []rbacv1.PolicyRule{
	{Verbs: every, APIGroups: every, Resources: every}, {Verbs: every, NonResourceURLs: every},
}

func (a *Authorizer) confirmBinding(r Request, ref rbacv1.RoleRef, name string) error {
	resource := "roles"
	if ref.Kind == "ClusterRole" {
		resource = "clusterroles"
	}
	if a.may(r, "bind", resource, ref.Name) {
		return nil
	}
	rules, ok := a.roles.RulesOf(ref, r.Namespace)
	if !ok {
		return apierrors.NewNotFound(rbacv1.Resource(resource), ref.Name)
	}
	return a.confirmRules(r, name, rules, maxBoundPermissions)
}
