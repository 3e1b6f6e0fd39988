package reviews

import (
	"context"

	authorizationv1 "k8s.io/api/authorization/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/internal/bounded"
	"github.com/musterhq/muster/internal/security/access"
	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/objects"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// decide authorizes the user for the resource or non-resource attributes, exactly one of which is set.
func (c Config) decide(user access.User, on *authorizationv1.ResourceAttributes, at *authorizationv1.NonResourceAttributes) authorizationv1.SubjectAccessReviewStatus {
	request := auth.Request{User: user}
	if on != nil {
		request.Verb, request.Namespace, request.Name = on.Verb, on.Namespace, on.Name
		request.Resource = schema.GroupResource{Group: on.Group, Resource: on.Resource}
		request.Subresource, request.Fields = on.Subresource, selected(on.FieldSelector)
	} else {
		request.Verb, request.Path = at.Verb, at.Path
	}
	allowed, reason := c.Authorizer.Decide(request)
	return authorizationv1.SubjectAccessReviewStatus{Allowed: allowed, Reason: reason}
}

// selected returns the field selector's exact-match requirements. Other requirements do not affect
// authorization.
func selected(s *authorizationv1.FieldSelectorAttributes) fields.Selector {
	if s == nil {
		return nil
	}
	if selector, err := bounded.FieldSelector(s.RawSelector); s.RawSelector != "" && err == nil {
		return selector
	}
	set := fields.Set{}
	for _, r := range s.Requirements {
		if r.Operator == metav1.FieldSelectorOpIn && len(r.Values) == 1 {
			set[r.Key] = r.Values[0]
		}
	}
	return set.AsSelector()
}

// selfRules lists the permissions that the caller has through RBAC.
func (c Config) selfRules(ctx context.Context, _ objects.Target, obj registry.Object) (registry.Object, error) {
	user, err := caller(ctx)
	if err != nil {
		return nil, err
	}
	namespace := obj.(*authorizationv1.SelfSubjectRulesReview).Spec.Namespace
	if namespace == "" {
		return nil, apierrors.NewBadRequest("no namespace on request")
	}
	rules, unresolved := c.Authorizer.Roles().RulesFor(user.Name, user.Groups, namespace)
	out := &authorizationv1.SelfSubjectRulesReview{Status: authorizationv1.SubjectRulesReviewStatus{
		ResourceRules: []authorizationv1.ResourceRule{}, NonResourceRules: []authorizationv1.NonResourceRule{},
	}}
	for _, rule := range rules {
		if len(rule.NonResourceURLs) > 0 {
			out.Status.NonResourceRules = append(out.Status.NonResourceRules, authorizationv1.NonResourceRule{Verbs: rule.Verbs, NonResourceURLs: rule.NonResourceURLs})
			continue
		}
		out.Status.ResourceRules = append(out.Status.ResourceRules, authorizationv1.ResourceRule{
			Verbs: rule.Verbs, APIGroups: rule.APIGroups, Resources: rule.Resources, ResourceNames: rule.ResourceNames,
		})
	}
	if unresolved != nil {
		out.Status.EvaluationError = unresolved.Error()
	}
	if auth.HasBuiltInRules(user) {
		out.Status.Incomplete = true
		out.Status.EvaluationError = "this cluster component has built-in permissions that are not listed"
	}
	return out, nil
}
