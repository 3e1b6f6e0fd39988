// Package rbac authorizes requests by roles and bindings, like Kubernetes' RBAC authorizer.
package rbac

import (
	"slices"
	"strings"

	rbacv1 "k8s.io/api/rbac/v1"
)

// Request is a user's verb on a resource or, if Path is set, on a non-resource path such as "/metrics".
type Request struct {
	User   string
	Groups []string

	Verb        string
	Group       string // API group
	Resource    string
	Subresource string
	Namespace   string
	Name        string

	Path string
}

// Allows reports whether a single rule allows the request.
func Allows(rule *rbacv1.PolicyRule, r *Request) bool {
	if !has(rule.Verbs, r.Verb, rbacv1.VerbAll) {
		return false
	}
	if r.Path != "" {
		return slices.ContainsFunc(rule.NonResourceURLs, func(url string) bool { return coversPath(url, r.Path) })
	}
	return has(rule.APIGroups, r.Group, rbacv1.APIGroupAll) && allowsResource(rule, r) &&
		(len(rule.ResourceNames) == 0 || slices.Contains(rule.ResourceNames, r.Name))
}

func allowsResource(rule *rbacv1.PolicyRule, r *Request) bool {
	for _, named := range rule.Resources {
		if named == rbacv1.ResourceAll {
			return true
		}
		// Operators that review their own permissions ask for the resource "things/status".
		if named == r.Resource && r.Subresource == "" {
			return true
		}
		resource, sub, _ := strings.Cut(named, "/")
		if sub == r.Subresource && (resource == r.Resource || (resource == rbacv1.ResourceAll && sub != "")) {
			return true
		}
	}
	return false
}

// has reports whether a list contains the value or the wildcard.
func has(list []string, value, all string) bool {
	return slices.ContainsFunc(list, func(v string) bool { return v == value || v == all })
}

// coversPath reports whether a rule's URL is the path or a prefix of it: "/api/*".
func coversPath(url, path string) bool {
	return url == path || (strings.HasSuffix(url, "*") && strings.HasPrefix(path, strings.TrimRight(url, "*")))
}
