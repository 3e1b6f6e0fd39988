package policy

import (
	"errors"
	"fmt"
	"slices"

	admissionregistrationv1 "k8s.io/api/admissionregistration/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/musterhq/muster/services/apiserver/internal/admission"
	"github.com/musterhq/muster/services/apiserver/internal/registry"
)

// none is the parameter list of a policy without parameters, which is evaluated once.
var none = []runtime.Object{nil}

// paramKind returns the kind of a policy's parameters, or nil if it has none.
func (r *request) paramKind(p *policy) (*registry.Kind, error) {
	if p.params == nil {
		return nil, nil
	}
	gvk := schema.FromAPIVersionAndKind(p.params.APIVersion, p.params.Kind)
	k, ok := r.Kinds.ByKind(gvk)
	if !ok || (k.NewList == nil && k.DefinedBy == "") {
		return nil, fmt.Errorf("failed to find resource referenced by paramKind: '%v'", gvk)
	}
	return k, nil
}

// bound returns a binding's parameters, of kind k, or nothing if the binding does not match. The request is
// converted to the version as only after that, so that a failing conversion webhook does not affect requests
// that no binding matches.
func (r *request) bound(b *binding, as, k *registry.Kind) ([]runtime.Object, error) {
	if b.match != nil {
		if kind, err := b.match.Match(r.Request); kind == nil || err != nil {
			return nil, err
		}
	}
	if err := r.Convertible(as); err != nil {
		return nil, fmt.Errorf("failed to convert object version: %w", err)
	}
	return r.parameters(k, b.params)
}

// parameters returns the objects that a paramRef selects. The policy is evaluated once for each.
func (r *request) parameters(k *registry.Kind, ref *admissionregistrationv1.ParamRef) ([]runtime.Object, error) {
	if k == nil || ref == nil {
		return none, nil
	}
	namespace := ""
	switch {
	case !k.Namespaced && ref.Namespace != "":
		return nil, errors.New("paramRef.namespace must not be provided for a cluster-scoped `paramKind`")
	case !k.Namespaced:
	case ref.Namespace != "":
		namespace = ref.Namespace
	default:
		namespace = r.attributes.GetNamespace()
		if namespace == "" {
			return nil, errors.New("cannot use namespaced paramRef in policy binding that matches cluster-scoped resources")
		}
	}
	found, err := r.find(k, namespace, ref)
	if err == nil && len(found) == 0 && ref.ParameterNotFoundAction != nil && *ref.ParameterNotFoundAction == admissionregistrationv1.DenyAction {
		return nil, errors.New("no params found for policy binding with `Deny` parameterNotFoundAction")
	}
	return found, err
}

// find reads the objects that a paramRef selects, and makes them preconditions.
func (r *request) find(k *registry.Kind, namespace string, ref *admissionregistrationv1.ParamRef) ([]runtime.Object, error) {
	if ref.Name != "" {
		found, ok := r.View.Get(k.StoreResource(), namespace, ref.Name)
		if !ok {
			return nil, nil
		}
		return r.decode(k, labels.Everything(), found)
	}
	selector, err := metav1.LabelSelectorAsSelector(ref.Selector)
	if err != nil {
		return nil, fmt.Errorf("parse paramRef.selector: %w", err)
	}
	return r.decode(k, selector, slices.Collect(r.View.List(k.StoreResource(), namespace))...)
}

// decode converts stored objects to the version that the policy names, and returns those that the selector
// matches in that version.
func (r *request) decode(k *registry.Kind, selector labels.Selector, found ...admission.Found) ([]runtime.Object, error) {
	all := make([]registry.Object, len(found))
	for i, f := range found {
		as := k
		switch {
		case k.Stored != nil:
			as = k.Stored.Kind
		case k.Conversion != nil:
			as = k.Conversion.Of(f.Value)
		}
		obj := as.New()
		if err := obj.Unmarshal(f.Value); err != nil {
			return nil, fmt.Errorf("read %s: %w", k.Resource, err)
		}
		all[i] = obj
	}
	all, err := r.CallCache.ConvertEach(k, all)
	if err != nil {
		return nil, err
	}
	var out []runtime.Object
	for i, obj := range all {
		if !selector.Matches(labels.Set(obj.GetLabels())) {
			continue
		}
		r.View.Depend(found[i])
		obj = k.FromStored(obj)
		obj.GetObjectKind().SetGroupVersionKind(k.GVK)
		shown, err := toCELObject(obj)
		if err != nil {
			return nil, err
		}
		out = append(out, shown)
	}
	return out, nil
}
