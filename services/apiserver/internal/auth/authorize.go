// Package auth authenticates and authorizes requests. Muster's own components are
// authorized by a table in this package, all other users by RBAC.
package auth

import (
	"errors"
	"fmt"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"

	accessv1 "github.com/musterhq/muster/proto/muster/access/v1"

	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/auth/rbac"
	"github.com/musterhq/muster/services/apiserver/internal/store/state"
)

// Request is what a user asks to do: a verb on a resource or, if Path is set, on a
// non-resource path such as "/metrics".
type Request struct {
	User        access.User
	Verb        string
	Resource    schema.GroupResource
	Subresource string
	Namespace   string
	// Name of the object; empty for collections and new objects.
	Name string
	// Fields is the field selector of a list or watch; nil for other verbs.
	Fields fields.Selector

	Path string
}

// Authorizer decides whether requests are allowed. It is safe for concurrent use.
type Authorizer struct {
	store *state.Store
	roles *rbac.Authorizer
	graph graph
}

// NewAuthorizer returns an Authorizer that uses the RBAC objects in store.
func NewAuthorizer(store *state.Store) *Authorizer {
	return &Authorizer{store: store, roles: rbac.New(store), graph: graph{store}}
}

// Roles returns the RBAC authorizer.
func (a *Authorizer) Roles() *rbac.Authorizer { return a.roles }

// Authorize returns nil, or Kubernetes' Forbidden error. Rules that depend on the content
// of the object are checked by AuthorizeChange.
func (a *Authorizer) Authorize(r Request) error {
	allowed, reason := a.Decide(r)
	if allowed {
		return nil
	}
	return forbidden(r, reason)
}

// Decide reports whether the request is allowed, and gives the reason if there is one.
func (a *Authorizer) Decide(r Request) (allowed bool, reason string) {
	role := r.User.Role()
	if role == accessv1.Role_ROLE_ADMIN || role == accessv1.Role_ROLE_SERVER {
		return true, ""
	}
	if r.Path == "" && role == accessv1.Role_ROLE_NODE {
		allowed, reason = a.decideNode(r)
		if allowed {
			return true, ""
		}
	} else if r.Path == "" && tableAllows(r, role) {
		return true, ""
	}
	allowed, byRoles := a.roles.Authorize(&rbac.Request{
		User: r.User.Name, Groups: r.User.Groups, Verb: r.Verb,
		Group: r.Resource.Group, Resource: r.Resource.Resource, Subresource: r.Subresource,
		Namespace: r.Namespace, Name: r.Name, Path: r.Path,
	})
	if allowed || reason == "" {
		return allowed, byRoles
	}
	if byRoles != "" {
		reason += "\n" + byRoles
	}
	return false, reason
}

// IsClusterAdmin reports whether the user may use every verb on every resource, as with the role cluster-admin. That
// includes impersonating system:masters, so treating the user as an administrator grants nothing new.
func (a *Authorizer) IsClusterAdmin(user access.User) bool {
	allowed, _ := a.Decide(Request{User: user, Verb: "*", Resource: schema.GroupResource{Group: "*", Resource: "*"}})
	return allowed
}

// HasBuiltInRules reports whether the user is a Muster component, which has permissions in addition to those
// from RBAC.
func HasBuiltInRules(user access.User) bool {
	role := user.Role()
	return role == accessv1.Role_ROLE_SERVER || rules[role] != nil
}

// tableAllows reports whether the built-in rules of Muster's components allow the request.
func tableAllows(r Request, role accessv1.Role) bool {
	return slices.ContainsFunc(rules[role], func(rule rule) bool { return rule.covers(r) && (rule.scope == nil || rule.scope(r)) })
}

// forbidden returns the error with Kubernetes' wording.
func forbidden(r Request, why string) error {
	text := fmt.Sprintf("User %q cannot %s path %q", r.User.Name, r.Verb, r.Path)
	if r.Path == "" {
		resource := r.Resource.Resource
		if r.Subresource != "" {
			resource += "/" + r.Subresource
		}
		text = fmt.Sprintf("User %q cannot %s resource %q in API group %q", r.User.Name, r.Verb, resource, r.Resource.Group)
		if r.Namespace != "" {
			text += fmt.Sprintf(" in the namespace %q", r.Namespace)
		} else {
			text += " at the cluster scope"
		}
	}
	if why != "" {
		text += ": " + why
	}
	return apierrors.NewForbidden(r.Resource, r.Name, errors.New(text))
}
