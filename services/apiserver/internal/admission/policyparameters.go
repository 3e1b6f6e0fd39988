package admission

import (
	"fmt"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"

	"github.com/musterhq/muster/services/apiserver/internal/auth"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
	"github.com/musterhq/muster/services/apiserver/internal/registry/validators"
)

// parameters prevents users from reading objects through a policy that they cannot read directly. A policy's
// denial messages can reveal its parameters.
type parameters struct{ authorizer *auth.Authorizer }

// parametrized holds a policy's paramKind or a binding's paramRef.
type parametrized struct {
	policies string // for a binding: the stored resource of its policy
	policy   string
	kind     *admissionregistrationv1.ParamKind
	ref      *admissionregistrationv1.ParamRef
}

func (p parametrized) equal(other parametrized) bool {
	return p.policy == other.policy && validators.Equal(p.kind, other.kind) && validators.Equal(p.ref, other.ref)
}

func parametersOf(obj registry.Object) parametrized {
	switch obj := obj.(type) {
	case *admissionregistrationv1.ValidatingAdmissionPolicy:
		return parametrized{kind: obj.Spec.ParamKind}
	case *admissionregistrationv1.MutatingAdmissionPolicy:
		return parametrized{kind: obj.Spec.ParamKind}
	case *admissionregistrationv1.ValidatingAdmissionPolicyBinding:
		return parametrized{policies: "validatingadmissionpolicies", policy: obj.Spec.PolicyName, ref: obj.Spec.ParamRef}
	case *admissionregistrationv1.MutatingAdmissionPolicyBinding:
		return parametrized{policies: "mutatingadmissionpolicies", policy: obj.Spec.PolicyName, ref: obj.Spec.ParamRef}
	}
	return parametrized{}
}

func (p parameters) check(r *Request) error {
	now := parametersOf(r.Object)
	if p.authorizer == nil || (now.kind == nil && now.ref == nil) || (r.Old != nil && now.equal(parametersOf(r.Old))) {
		return nil
	}
	ask, path, message := auth.Request{User: r.User, Verb: "get", Namespace: "*", Name: "*"}, field.NewPath("spec", "paramKind"), ""
	if now.ref == nil {
		message = fmt.Sprintf(`user %q must have "get" permission on all objects of the referenced paramKind (kind=%s, apiVersion=%s)`, r.User.Name, now.kind.Kind, now.kind.APIVersion)
	} else {
		now.kind = r.paramKindOf(now)
		if now.ref.Name == "" {
			ask.Verb = "list"
		}
		ask.Namespace, ask.Name, path = now.ref.Namespace, now.ref.Name, field.NewPath("spec", "paramRef")
		message = fmt.Sprintf(`user %q does not have %q permission on the object referenced by paramRef`, r.User.Name, ask.Verb)
	}
	ask.Resource = r.resourceOf(now.kind)
	if allowed, _ := p.authorizer.Decide(ask); allowed {
		return nil
	}
	return apierrors.NewInvalid(r.Kind.GVK.GroupKind(), r.named(), field.ErrorList{field.Forbidden(path, message)})
}

// paramKindOf returns the paramKind of a binding's policy, or nil if it is unknown.
func (r *Request) paramKindOf(binding parametrized) *admissionregistrationv1.ParamKind {
	found, ok := r.View.Get(binding.policies+"."+admissionregistrationv1.GroupName, "", binding.policy)
	if !ok {
		return nil
	}
	for _, obj := range []registry.Object{&admissionregistrationv1.ValidatingAdmissionPolicy{}, &admissionregistrationv1.MutatingAdmissionPolicy{}} {
		if k, ok := r.Kinds.Of(obj); ok && k.Resource == binding.policies && obj.Unmarshal(found.Value) == nil {
			return parametersOf(obj).kind
		}
	}
	return nil
}

// resourceOf returns the resource of a kind. For an unknown kind it returns a wildcard, so the user must be
// able to read all resources.
func (r *Request) resourceOf(kind *admissionregistrationv1.ParamKind) schema.GroupResource {
	if kind == nil {
		return schema.GroupResource{Group: "*", Resource: "*"}
	}
	gvk := schema.FromAPIVersionAndKind(kind.APIVersion, kind.Kind)
	if k, ok := r.Kinds.ByKind(gvk); ok {
		return k.GroupResource()
	}
	return schema.GroupResource{Group: gvk.Group, Resource: "*"}
}
